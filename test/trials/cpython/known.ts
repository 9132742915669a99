// The tests of CPython that pass on Linux but not in the simulator, by reason.

export const knownDifferences: Readonly<Record<string, RegExp>> = {
  'There are no terminals.': /\.(test_openpty|testAbles)$/,
  'There are no extended attributes.': /\.ExtendedAttributeTests\./,
  'There are no descriptors of processes.': /\.test_pidfd_/,
  'splice reads only from files.': /\.test_splice_offset_out$/,
};

/** These wait for another thread without a call that lets it run, and would end the whole module's run. */
export const pollingTests: readonly string[] = ['test.test_signal.StressTest.test_stress_modifying_handlers'];
