"""Runs the tests, and says which were left out. With --complete, that is a failure."""

import io
import signal
import sys
import unittest
from types import FrameType
from typing import Optional

HANG_SECONDS = 300


class Hang(BaseException):
    """Ends a test that hangs. It is no Exception, so that the code under test does not catch it."""


def end_test(number: int, frame: Optional[FrameType]) -> None:
    raise Hang(f"the test has not ended after {HANG_SECONDS} s")


class WatchedResult(unittest.TextTestResult):
    def startTest(self, test: unittest.TestCase) -> None:
        signal.setitimer(signal.ITIMER_REAL, HANG_SECONDS, HANG_SECONDS / 10)  # its cleanups may hang too
        super().startTest(test)


signal.signal(signal.SIGALRM, end_test)
signal.alarm(HANG_SECONDS)
details = io.StringIO()
runner = unittest.TextTestRunner(resultclass=WatchedResult, stream=details, verbosity=0)
result = unittest.main(module=None, argv=[sys.argv[0], "discover"], testRunner=runner, exit=False).result
if not result.wasSuccessful():
    print(details.getvalue(), file=sys.stderr)
for test, reason in result.skipped:
    print(f"left out: {reason} for {sys.executable} ({test.id()})", file=sys.stderr)
failed = len(result.failures) + len(result.errors)
print(f"Python: {result.testsRun} ran, {failed} failed, {len(result.skipped)} skipped", file=sys.stderr)
sys.exit(not result.wasSuccessful() or not result.testsRun or "--complete" in sys.argv and bool(result.skipped))
