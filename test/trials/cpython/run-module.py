"""run-module.py MODULE [LEFT-OUT…]: runs one module of CPython's tests, and prints a line of JSON for each test."""

import importlib, json, os, pkgutil, sys, tempfile, unittest
from test import support

os.chdir(tempfile.mkdtemp())
support.verbose = 0
support.use_resources = []  # Neither the internet nor large files.


def report(name, outcome, reason=''):
    print('\nRESULT', json.dumps([name, outcome, reason[:200]]), file=sys.__stdout__, flush=True)


class Result(unittest.TestResult):
    def addSuccess(self, test):
        report(test.id(), 'passed')

    def addSkip(self, test, reason):
        report(test.id(), 'skipped', reason)

    def addError(self, test, error):
        report(test.id(), 'failed', repr(error[1]))

    addFailure = addError

    def addSubTest(self, test, subtest, error):
        if error:
            self.addError(test, error)


for name in sys.argv[2:]:
    owner, _, method = name.rpartition('.')
    setattr(pkgutil.resolve_name(owner), method, None)
unittest.defaultTestLoader.loadTestsFromModule(importlib.import_module('test.test_' + sys.argv[1])).run(Result())
