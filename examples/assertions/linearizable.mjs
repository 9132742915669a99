// A check for a scenario's `expect`. It fails the run unless the printed operations are linearizable.

export default (lines, { checkLinearizable }) => {
  const printed = lines.filter(({ text }) => text.startsWith('{"who"'));
  const history = printed.map(({ at, text }) => ({ at, returnedMs: Infinity, ...JSON.parse(text) }));
  if (history.length === 0) return 'no operation was printed';
  const { linearizable, stuckAt } = checkLinearizable(history, 'initial value');
  if (linearizable === null) return 'the history is too long to check';
  return linearizable || { at: stuckAt.at, message: `no order explains ${JSON.stringify(stuckAt.operation)}` };
};
