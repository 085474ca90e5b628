"""The verdict on the whole cluster: the collected state together with the connections that every pod needs."""
