// The page that lists the system calls of simulated Linux programs, from the supervisor's table.

import { readFileSync } from 'node:fs';

const table = 'sim/programs/supervisor/calls/table.cpp';

interface Call {
  readonly name: string;
  /** From the comment above its part of the table. */
  readonly area: string;
  readonly isSimulated: boolean;
  /** The error, if the call always fails. */
  readonly error: string | undefined;
}

function readCalls(): Call[] {
  const parts = readFileSync(table, 'utf8').split(/(?<=\n\r?\n|= \{\r?\n) {4}\/\/ /);
  return parts.slice(1).flatMap((part) => {
    const [area = ''] = part.split(/[.\r\n]/);
    const entries = [...part.matchAll(/^ {4}(ALLOW|OBSERVE|HANDLE)\w*\(\s*(\w+)(?:, -(E\w+)\))?/gm)];
    return entries.map(([, macro, name = '', error]) => ({ name, area, isSimulated: macro === 'HANDLE', error }));
  });
}

const namesOf = (calls: readonly Call[]): string => calls.map(({ name }) => `\`${name}\``).join(', ');

export function systemCallsPage(): string {
  const calls = readCalls();
  const working = calls.filter(({ error }) => error === undefined);
  const failing = calls.filter(({ error }) => error !== undefined);
  const areas = [...Map.groupBy(working, ({ area }) => area)].map(([area, inArea]) => {
    const simulated = inArea.filter(({ isSimulated }) => isSimulated);
    const passed = inArea.filter(({ isSimulated }) => !isSimulated);
    return `| ${area} | ${namesOf(simulated)} | ${namesOf(passed)} |`;
  });
  const errors = [...Map.groupBy(failing, ({ error }) => error)].map(
    ([error, refused]) => `| \`${error}\` | ${namesOf(refused)} |`,
  );
  return `# System calls in the simulator

A Linux program on the [simulated machine](simulated-machine.md) can use the ${working.length} calls of the first table.
A call that is in neither table fails with \`ENOSYS\`, and the report names it. On arm64, Linux lacks some older calls, such as \`open\` and \`fork\`. \`npm run reference\` generates this page.

## Supported calls

Some have [options that aren't simulated](../internals/supervisor.md#differences-from-linux).

| Area | Handled by the simulator | Passed to Linux |
|---|---|---|
${areas.join('\n')}

## Calls that always fail

These aren't reported. Docker refuses many of them too, and most programs do without the others.

| Error | Calls |
|---|---|
${errors.join('\n')}
`;
}
