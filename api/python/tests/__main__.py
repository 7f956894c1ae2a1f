"""Runs the tests, and says which were left out. With --complete, that is a failure."""

import sys
import unittest

result = unittest.main(module=None, argv=[sys.argv[0], "discover"], exit=False).result
for test, reason in result.skipped:
    print(f"left out: {reason} for {sys.executable} ({test.id()})", file=sys.stderr)
sys.exit(not result.wasSuccessful() or not result.testsRun or "--complete" in sys.argv and bool(result.skipped))
