// Skips the tests of a whole site where a program that it needs is missing.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { needingHosts } from './hosts.ts';

export const sitePrograms = [
  'traefik',
  'strip',
  'docker-compose',
  'docker-registry',
  'pebble',
  'pgbouncer',
  'restic',
  'sshd',
  'sudo',
  'dpkg',
  'qemu-storage-daemon',
  'dmsetup',
  'arping',
];

export function needingMachines(test) {
  const missing = sitePrograms.filter((program) => spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0);
  if (!existsSync('/usr/lib/postgresql')) missing.push('postgresql');
  if (missing.length === 0) return needingHosts(test);
  console.log(`SKIP a whole site needs ${missing.join(', ')}`);
  return (name) => test.skip(name);
}
