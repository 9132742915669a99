// The people and jobs that deploy in a team's week. Each has a folder of their own, which the real Compose reads.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { composeFileOf, productionFile } from './shop.ts';

export const ownersKey = 'secret-of-owner';
const login = 'LOGIN=ada:secret-of-site';

/** Without a `grant`, a deployer is an administrator. */
const deployers = {
  owner: { variables: `SIGNING_KEY=${ownersKey}\n${login}` },
  colleague: { grant: 'colleague', variables: `SIGNING_KEY=secret-of-colleague\n${login}` },
  ci: { grant: 'ci', variables: '' },
  /** Has a preview's variables, and forgets `-p`. */
  mistaken: { grant: 'colleague', variables: `SIGNING_KEY=secret-of-branch\nDOMAIN=other.example.com\n${login}` },
  /** These two leave production's file out. The second doesn't even have it. */
  forgetful: { grant: 'colleague', variables: `SIGNING_KEY=${ownersKey}\n${login}`, production: 'unnamed' },
  newcomer: { grant: 'colleague', variables: `SIGNING_KEY=${ownersKey}\n${login}`, production: 'missing' },
  branch: { grant: 'previews', variables: 'SIGNING_KEY=secret-of-branch\nDOMAIN=PREVIEW.pr.example.com' },
};

/** Checks the release out in the deployer's folder below `dir`. Returns what a terminal needs to run as that deployer. */
export function deskOf(dir, release, name = 'owner', project = '') {
  const { grant, variables, production = 'named' } = deployers[name];
  const file = join(dir, name, 'compose.yaml');
  mkdirSync(join(dir, name), { recursive: true });
  writeFileSync(join(dir, name, '.env'), `${variables.replace('PREVIEW', project)}\n`);
  writeFileSync(file, JSON.stringify(composeFileOf(release)));
  const second = join(dir, name, 'production.yaml');
  if (production !== 'missing') writeFileSync(second, JSON.stringify(productionFile));
  return { grant, file: production === 'named' ? [file, second] : file };
}
