// The programs that `npm run search` and `npm run differential` start by name, each with Node's flags for it.

const simulatorFlags = ['--max-semi-space-size=64', '--single-threaded-gc'];

export const programs = {
  search: {
    week: [...simulatorFlags, 'test/week/main.ts'],
    dense: [...simulatorFlags, 'test/dense/main.ts'],
    extremes: ['test/extremes/main.ts'],
    api: ['--disable-warning=ExperimentalWarning', 'test/e2e/fuzz-main.ts'],
    mover: ['test/mover/main.ts'],
    check: ['test/searches/check.ts'],
    'check-names': ['test/searches/check-names.ts'],
    'full-machines': ['test/searches/full-machines.ts'],
    operators: ['test/searches/operators.ts'],
    'placement-mutants': ['test/searches/placement-mutants.ts'],
    'witness-mutants': ['test/searches/witness-mutants.ts'],
  },
  differential: {
    api: ['test/differential/main.ts'],
    node: ['test/differential/node/main.ts'],
    scheduler: ['test/differential/scheduler/main.ts'],
    rehearse: ['test/differential/rehearse/main.ts'],
    check: ['test/differential/rehearse/findings.ts'],
    lab: ['test/differential/lab/main.ts'],
  },
};

/** The arguments for Node, or null if `args` name no program. */
export function programOf(script, args) {
  const [name, ...rest] = args;
  return Object.hasOwn(programs[script], name) ? [...programs[script][name], ...rest] : null;
}
