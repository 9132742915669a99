// What the visitors, the colleague and the owner of a site must find after each step of its life.

import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { until } from '../../until.ts';
import { expectFiles } from '../guestbook/files.ts';
import { say } from '../guestbook/stage.ts';

const patienceMs = 180_000;

/** Each look starts the command, which takes CPU from what it waits for. */
const patiently = (what, look) =>
  until(what, () => look().catch((error) => sleep(2_000).then(() => Promise.reject(error))), patienceMs);

export async function checkSite(site) {
  await checkData(site);
  // The owner renews a grant only when told to.
  const { problems } = await patiently('a status', site.status);
  if (problems.some(({ subject }) => subject === 'grant/ada')) await site.grant();
  await checkColleague(site);
  await awaitCalm(site, ['BackupFailed']);
  await site.type('shoal backup schedule --now');
}

async function checkData(site) {
  site.visits.push(await patiently('a new row', () => site.request('POST')));
  const acknowledged = site.visits.filter((row) => row !== null);
  const stored = new Set((await patiently('the rows', () => site.request('GET'))).split('\n'));
  assert.is(new Set(acknowledged).size, acknowledged.length, "a row's number was given out twice");
  assert.equal(
    acknowledged.filter((row) => !stored.has(row)),
    [],
    'rows were lost',
  );
  const entries = [...site.entries];
  const faultsMs = site.servers.flatMap((server) => server.faultsMs).sort((a, b) => a - b);
  const listing = await patiently('the files', () => site.request('GET', 'files'));
  const files = expectFiles(listing, entries, faultsMs, site.unsyncedMs);
  say(`all ${acknowledged.length} rows are kept, and all ${files} files that had to be are whole`);
}

const checkColleague = (site) =>
  patiently("the colleague's access", () => site.ask('KUBECONFIG=../ada shoal compose ps'));

/** On three machines, a settled site has no problem and says that it survives. On fewer it must not say so. */
function awaitCalm(site, ignored = []) {
  const isSmall = site.members.length < 3;
  const expected = [...ignored, ...(isSmall ? ['TooFewMembers'] : [])];
  return patiently('a settled site', async () => {
    const { members, problems, survival } = await site.status();
    const namesOf = (all) => all.map(({ name }) => name).sort();
    assert.equal(namesOf(members), namesOf(site.members), `the members are ${namesOf(members)}`);
    const unexpected = problems.filter(({ reason }) => !expected.includes(reason));
    assert.equal(unexpected, [], JSON.stringify(unexpected));
    if (site.installed === site.release) assert.is(survival.verdict, isSmall ? 'no' : 'yes', JSON.stringify(survival));
    return true;
  });
}

/**
 * Cuts off a machine to verify that the site survives, as `shoal status` claims. It picks the database's machine half
 * of the time, or always if `hitsDatabase` is set, and otherwise a random machine.
 */
export async function checkSurvival(site, random, hitsDatabase = false) {
  await awaitCalm(site);
  // The last backup synced the volume, so wait for a newer, unsynced file before cutting off a machine.
  const sinceMs = performance.now();
  const isAtStake = ({ startMs, endMs }) => startMs > sinceMs && endMs < performance.now() - site.unsyncedMs;
  await until('a file that must survive the cut', () => site.entries.some(isAtStake), patienceMs);
  const pods = await site.ask('kubectl -n guestbook get pods -o wide');
  const drawn = site.members[random.below(site.members.length)];
  const database = site.members.find(({ name }) => new RegExp(`^db-.* Running .* ${name} `, 'm').test(pods));
  const victim = hitsDatabase || random.chance(1, 2) ? (database ?? drawn) : drawn;
  say(`the status says "survives", so ${victim.name} is cut off${victim === database ? ' with the database' : ''}`);
  victim.cut();
  try {
    await checkData(site);
    await checkColleague(site);
  } finally {
    victim.heal();
  }
}
