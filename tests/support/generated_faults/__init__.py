"""Random changes in every layer of the lab. Real connections judge the answer of ``ko-tui trace``."""
