"""The command line: ``ko-tui`` opens the terminal UI, and ``ko-tui COMMAND ...`` runs one query.

Exit status: 0 yes (for a trace: delivered), 1 no (dropped, unhealthy), 2 invalid or refused, 3 unknown, 70 a defect of
ko-tui, 128 + the number of a signal, 141 the reader closed the pipe.

May import ``screens`` and the layers below it.
"""
