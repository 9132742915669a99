// `npm run test:newer`: repeats tests on newer programs than the host's, as root. There are four rounds:
//
//     classic      engines, volumes and backups on Debian testing's programs, with the Rust coreutils
//     containerd   the same with Docker's containerd image store, BusyBox, and QEMU without native AIO;
//                  from Docker 29 on, also with its nftables backend
//     clients      what drives kubectl or Helm, with Debian testing's kubectl
//     node         the tests of `npm test`, and the slower scenarios and unit tests, on the newest Node
//
//     npm run test:newer -- [--round NAME] [--only WORD]… [--serial]   the last two as for test/run.ts
//     npm run test:newer -- --suite sid --fresh                        another release of Debian; download again
//     npm run test:newer -- --docker FOLDER                            the dockerd in FOLDER instead of Debian's

import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { hostsObstacle } from '../e2e/hosts.ts';
import { newerNode } from './node.ts';
import { defaultSuite, newerKubectl, newerPrograms } from './programs.ts';
import { only, rounds } from './rounds.ts';

const { values } = parseArgs({
  options: {
    suite: { type: 'string', default: defaultSuite },
    fresh: { type: 'boolean' },
    docker: { type: 'string' },
    round: { type: 'string' },
    only: { type: 'string', multiple: true },
    serial: { type: 'boolean' },
  },
});
const { suite, docker, round } = values;

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

const chosen = Object.entries(rounds).filter(([name]) => round === undefined || round === name);
const obstacle = hostsObstacle(false);
if (chosen.length === 0) refuse(`no round is named "${round}"; there are: ${Object.keys(rounds).join(', ')}`);
if (!/^[a-z]+$/.test(suite)) refuse(`"${suite}" is not the name of a release of Debian`);
if (obstacle !== null) refuse(obstacle);
if (spawnSync('patchelf', ['--version']).error) refuse('patchelf is missing; run `.ci/run --install`');

if (values.fresh) {
  newerPrograms(suite, true);
  newerKubectl(suite, true);
  newerNode(true);
}
for (const [name, prepare] of chosen) {
  const { script, mounted, path, node = process.execPath, env, tests } = prepare({ suite, docker });
  console.log(`\nRound ${name}`, ...Object.entries(env ?? {}).map((pair) => pair.join('=')));
  const flags = [...(values.only ? only(values.only) : tests), ...(values.serial ? ['--serial'] : [])];
  const enter = `${script}\nmount --make-rshared /\nexec "$@"`;
  const command = ['--mount', 'sh', '-ec', enter, mounted, node, 'test/run.ts', ...flags];
  const { status } = spawnSync('unshare', command, {
    stdio: 'inherit',
    env: { ...process.env, ...env, PATH: `${path}:${process.env['PATH']}`, SHOAL_DOCKER: 'required' },
  });
  if (status !== 0) process.exitCode = 1;
}
