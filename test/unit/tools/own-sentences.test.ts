// Rule 12 of the style guide: no code decides from the text of Shoal's own messages. This finds each phrase that the
// product searches for, and fails if the product also writes it.

import { globSync, readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { releasedFiles } from '../../../tools/released-files.ts';

/** The only places that may match such a phrase, by the start of their path. */
const adapters = [
  // Kubernetes' API reports these in text alone, and Shoal copies its wording.
  'actors/leader/controllers/deployment/room.ts',
  'runtime/admin/chores/drain.ts',
  'runtime/client/remote-command.ts',
  'sim/rehearse/model/admission.ts',
  'sim/scenario/runner/manifests/apply.ts',
  'sim/scenario/runner/manifests/obstacles.ts',
  'sim/scenario/runner/platform.ts',
  'sim/scenario/file/surroundings/validate.ts',
  // These read what the engines, restic, ssh, commander and other programs print. Shoal happens to use the same words.
  'actors/agents/pod/launch-machine.ts',
  'actors/member/status/applications/load-failure.ts',
  'runtime/admin/deploy/images/local-images.ts',
  'runtime/admin/deploy/rollout/rollout.ts',
  'runtime/admin/images/source.ts',
  'runtime/admin/ssh/connection.ts',
  'runtime/cli/backup/backup-schedule.ts',
  'runtime/cli/compose/cp.ts',
  'runtime/cli/help.ts',
  'runtime/engines/',
  'runtime/host/disk-usage.ts',
  'runtime/network/wireguard/device.ts',
  'runtime/replication/libp2p/clocks.ts',
  'runtime/storage/',
  'sim/programs/images/sources.ts',
  'sim/scenario/runner/crash-trial/complaints.ts',
  // These look for values, such as the names of key usages, and not in messages.
  'sim/programs/bindings/self-test.ts',
  'cluster/api/certificates/leaf.ts',
];

const read = (path) => readFileSync(path, 'utf8').replace(/^\s*(\/\/|\/?\*).*/gm, '');
const searches = [
  /\.(?:includes|startsWith|endsWith|indexOf|replace|replaceAll|split)\(\s*(['"`])(?<text>(?:(?!\1).)+)\1/g,
  /[mM]essage [!=]== (['"`])(?<text>(?:(?!\1).)+)\1/g,
  /\/(?<text>(?:[^/\\\n]|\\.)+)\/[a-z]*\.(?:test|exec)\(/g,
  /\.(?:match|search|replace|replaceAll|split)\(\/(?<text>(?:[^/\\\n]|\\.)+)\//g,
];

/** The runs of two or more plain words that this code searches for. */
const phrasesIn = (code) =>
  searches
    .flatMap((search) => [...code.matchAll(search)])
    .flatMap(({ groups }) => groups.text.replace(/\\.|\$\{.*?\}/g, '|').match(/[A-Za-z']{2,}(?: [A-Za-z']+)+/g) ?? []);

const withoutSearches = (code) => searches.reduce((rest, search) => rest.replace(search, ''), code);

test('a search for a phrase is recognised in each of its forms', () => {
  const code = `a.includes('is down'); /^no \\d+ such node$/.test(b); c.message === "it failed"; d.startsWith('--flag')`;
  assert.equal(phrasesIn(code), ['is down', 'it failed', 'such node']);
  assert.equal(phrasesIn(`a.replace('this run', ''); b.split(/ and then /)`), ['this run', 'and then']);
});

test('no code outside the adapters searches for a phrase that Shoal writes', () => {
  const released = new Set(releasedFiles().map(({ current }) => current));
  const sources = globSync('{actors,cluster,runtime,sdk,sim}/**/*.{ts,tsx}')
    // The simulator's users and checks are tests, and judge what Shoal says.
    .filter((path) => !/^sim\/(swarm|world\/check)\//.test(path) && !adapters.some((start) => path.startsWith(start)))
    .map((path) => ({ path, code: read(path) }));
  const written = sources.map(({ code }) => withoutSearches(code)).join('\n');
  const found = sources
    .filter(({ path }) => !released.has(path))
    .flatMap(({ path, code }) => phrasesIn(code).map((phrase) => ({ path, phrase })))
    .filter(({ phrase }) => /[a-z]/.test(phrase) && written.includes(phrase))
    .map(({ path, phrase }) => `${path} searches for "${phrase}"`);
  assert.equal(found, []);
});

test.run();
