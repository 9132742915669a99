// Three commands put a web application with PostgreSQL on HTTPS on three fresh machines, which are then cut off in turn.
// Each time it must answer again within 25 s, with every row and the same certificate.
//
//     npm run trial three-commands -- [RELEASE_FOLDER] [--cuts 3]

import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { say, startGuestbook } from './guestbook/stage.ts';
import type { Machine } from './hosts/machines.ts';

const recoveryMsMax = 25_000;
const { values, positionals } = parseArgs({
  options: { cuts: { type: 'string', default: '3' } },
  allowPositionals: true,
});
const guestbook = await startGuestbook(['qemu-system-common', 'qemu-utils', 'restic', 'iputils-arping']);

/** Each machine has its turn once in three cuts. Among those left, the web pod's goes first, and then the database's. */
function nextVictim(roles: Map<Machine, string[]>, left: Set<Machine>): Machine {
  if (left.size === 0) for (const server of roles.keys()) left.add(server);
  const holding = (role: string): Machine | undefined => [...left].find((server) => roles.get(server).includes(role));
  const victim = holding('web') ?? holding('db') ?? [...left][0];
  left.delete(victim);
  return victim;
}

try {
  await guestbook.deploy(positionals[0] && resolve(positionals[0]));
  const rows: string[][] = [],
    left = new Set<Machine>();
  let longestMs = 0;
  while (rows.length < Number(values.cuts)) {
    const roles = await guestbook.healthyRoles(),
      victim = nextVictim(roles, left);
    const held = roles.get(victim).join(', ') || '-';
    say(`cutting off ${victim.name} (${held})`);
    const ms = await guestbook.recoveryMs(victim),
      seconds = (ms / 1000).toFixed(1);
    say(`it answered again after ${seconds} s`);
    await guestbook.expectRows(`without ${victim.name}`);
    rows.push([victim.name, held, seconds, String(guestbook.rows()), loadavg()[0].toFixed(1)]);
    longestMs = Math.max(longestMs, ms);
    victim.heal();
  }
  await guestbook.healthyRoles();
  await guestbook.expectRows('after the last machine came back');
  printTable('Recovery', ['cut off', 'it held', 'answers after (s)', 'rows, all kept', 'load'], rows);
  assert.is(guestbook.orders(), 1, 'the number of orders');
  assert.ok(longestMs <= recoveryMsMax, `the longest recovery took ${Math.round(longestMs)} ms`);
} catch (error) {
  await guestbook.printLogs();
  throw error;
} finally {
  await guestbook.close();
}
