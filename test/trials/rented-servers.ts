// Three commands put a site on servers that share no LAN, and DNS follows them through failures. It needs root,
// Docker, BIND, Pebble, Traefik, lego and external-dns. All parts but the last take what `.ci/run --install` installs.
//
//     npm run trial rented-servers -- [RELEASE_FOLDER] [--parts cuts,drain,quiet,wildcard,dual-stack]
//
// The first four parts share their servers. `dual-stack` has its own, behind NAT and with IPv6.

import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { zone } from './rented/bind.ts';
import { dualStack } from './rented/dual-stack.ts';
import { cuts, drain, quiet } from './rented/failures.ts';
import { startStage } from './rented/stage.ts';
import { wildcard } from './rented/wildcard.ts';
import { requireNeeds } from './runner/needs.ts';
import { chooseParts } from './runner/parts.ts';
import { runTrial } from './runner/trial.ts';

const parts = { cuts, drain, quiet, wildcard };
const { values, positionals } = parseArgs({ options: { parts: { type: 'string' } }, allowPositionals: true });
const chosen = chooseParts([...Object.keys(parts), 'dual-stack'], values.parts?.split(',') ?? []);

const missing = ['external-dns', 'lego', 'named', 'dig'].find((name) => spawnSync('which', [name]).status !== 0);
if (missing !== undefined) {
  console.log(`SKIP ${missing} is not on the PATH`);
  process.exit(77);
}

if (chosen.some((name) => name in parts)) await tryServers();
if (chosen.includes('dual-stack')) await dualStack();

async function tryServers(): Promise<void> {
  requireNeeds('what `.ci/run --install` installs');
  const stage = await startStage(positionals[0] && resolve(positionals[0]));
  const trial = {
    stage,
    explain: () => stage.onLaptop('kubectl --request-timeout=10s get pods,events -A -o wide').then(console.log),
  };

  await runTrial(trial, async () => {
    const { flags, rootFile } = await stage.startAuthority(14000);
    assert.not.match(
      await stage.type(`shoal add you@a you@b you@c --release ${stage.release} --yes`),
      /blocked|not checked/,
    );
    await stage.type(
      `${stage.bind.credential} shoal ingress enable --acme you@example.com --dns rfc2136 --zone ${zone} ${flags.join(' ')}`,
    );
    await stage.type('shoal deploy');
    await stage.healthy();
    for (const [name, part] of Object.entries(parts)) if (chosen.includes(name)) await part(stage, rootFile);
  });
}
