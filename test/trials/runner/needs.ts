// Checks what a trial needs before it starts. Its opening comment says that, in a sentence such as "Needs root and Docker."

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { sitePrograms } from '../../e2e/site-programs.ts';

/** What each name in that sentence stands for. */
const programsByName = {
  root: ['root'],
  Docker: ['dockerd'],
  Compose: ['docker-compose'],
  QEMU: ['qemu-storage-daemon'],
  PostgreSQL: ['postgresql'],
  WireGuard: ['wg'],
  Traefik: ['traefik', 'strip'],
  traefik: ['traefik', 'strip'],
  BIND: ['named'],
  Go: ['go'],
  '.ci/run': ['dockerd', 'postgresql', ...sitePrograms],
};

/** The sentence calls these by their own names. */
const programs = [
  ...sitePrograms,
  'containerd',
  'cpio',
  'etcd',
  'external-dns',
  'gcc',
  'gitea',
  'lego',
  'micromamba',
  'mkfs.btrfs',
  'nginx',
  'nvidia-ctk',
  'oauth2-proxy',
  'qemu-aarch64-static',
  'qemu-system-aarch64',
  'tcpdump',
  'valkey-server',
  'wrk',
];

export function openingComment(path) {
  const [comment] = /^(\/\/.*\n)+/.exec(readFileSync(path, 'utf8'));
  return comment.replaceAll(/^\/\/ ?/gm, '').replaceAll('\n', ' ');
}

/** What the script at this path needs and this machine lacks. */
export const missingFor = (path) => needsOf(openingComment(path)).filter((need) => !isAvailable(need));

/** For a part that needs more than its trial: `needs` is the rest of such a sentence. Exits with 77 if any is missing. */
export function requireNeeds(needs) {
  const missing = needsOf(`Needs ${needs}.`).filter((need) => !isAvailable(need));
  if (missing.length === 0) return;
  console.error(`This trial needs ${missing.join(', ')}. Its other parts may need less.`);
  process.exit(77);
}

export function needsOf(comment) {
  const sentence = /\b(?:Needs|It needs) (?!no )(.*?)(?:[.;:] |\.?$)/.exec(comment)?.[1] ?? '';
  const words = sentence.split(/[^\w./-]+/);
  const needs = words.flatMap((word) => programsByName[word] ?? programs.filter((name) => name === word.toLowerCase()));
  return [...new Set(needs)];
}

export function isAvailable(need) {
  if (need === 'root') return process.getuid() === 0;
  if (need === 'postgresql') return existsSync('/usr/lib/postgresql');
  if (need === 'docker-compose' && spawnSync('docker', ['compose', 'version']).status === 0) return true;
  return spawnSync('sh', ['-c', 'command -v "$0"', need]).status === 0;
}
