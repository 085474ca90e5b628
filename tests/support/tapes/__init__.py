"""Record the tests that are marked ``taped`` on the lab, and replay them without one.

A tape has what one test got from the lab: the results of its own calls, and the responses to ko-tui's requests.
``make record-tapes ARGS=FILE`` records a module in ``tests/fixtures/tapes``, and ``pytest --tapes=replay -m taped``
replays it. Each lab has other UUIDs, times and counters, so record only the modules that need it.

- A request or call that is not on the tape fails the test, as does a recorded call that is left out. The exception is
  a session that was closed while it was still reading ahead: a replay may get further than the recording.
- The clock is stopped between the test's calls. Ages, pauses and waits must use ``ko_tui/util/clock.py``.
- A helper that reaches the lab by itself needs the decorator ``on_tape``. An attribute with plain data is a copy:
  changing it does not change the lab.
- A replay does not notice an edit of the lab, of such a helper, or of the values in a function that is passed to
  ``lab.patch``. Record again after those.
- A tape replaces ``backend/access/kube``, and each test opens its own session. HTTP errors, writes, watches, captures
  and a daemon that hangs need a live test. So does ``snapshot save``: the order of its threads decides its queries.
"""
