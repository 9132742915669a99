// Gives the clients' operations to the Go program in porcupine/, and fails the run unless they are linearizable.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';

const folder = join(import.meta.dirname, 'porcupine');
const program = join(folder, 'porcupine');
if (!existsSync(program)) throw new Error(`build the checker first: go build -C ${folder}`);

export default function checkLinearizable(lines) {
  const ofClients = lines.filter(({ labels }) => labels.app === 'client');
  const unfinished = ofClients.find(
    ({ pod }) => !ofClients.some((line) => line.pod === pod && line.text === 'finished'),
  );
  if (unfinished !== undefined) return `${unfinished.pod} did not finish, so its history is incomplete`;

  const history = ofClients.filter(({ text }) => text.startsWith('{'));
  const input = history.map(({ text }) => text).join('\n');
  const { status, stdout, stderr, error } = spawnSync(program, { input, encoding: 'utf8' });
  if (status !== 0) return `the checker failed: ${error?.message ?? stderr.trim()}`;

  const { linearizable, stuckAt } = JSON.parse(stdout);
  if (linearizable) return true;
  const { at, pod, text } = history[stuckAt];
  const { kind, member, saw } = JSON.parse(text);
  return { at, message: `not linearizable: no order explains that a ${kind} of ${pod} on ${member} saw "${saw}"` };
}
