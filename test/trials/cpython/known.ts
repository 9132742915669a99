// The tests of CPython that pass on Linux but not in the simulator. docs/internals/supervisor.md lists each reason.

export const knownDifferences: Readonly<Record<string, RegExp>> = {};
