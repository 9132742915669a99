// The steps of the benchmark `large-volumes`, in order, and the checks between them.

import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { isPending } from '../../../cluster/objects/records/backups/restore-points.ts';
import { pointsPath } from '../../../cluster/protocol/restore-points.ts';
import { until } from '../../../test/until.ts';
import { say } from '../../../test/trials/guestbook/stage.ts';
import { patienceMs, served } from './measure.ts';
import { databaseClient } from './photos.ts';
import type { Gallery, Site } from './photos.ts';

interface Step {
  /** Is not measured. */
  prepare?(gallery: Gallery): Promise<unknown>;
  run(gallery: Gallery): Promise<unknown>;
  /** Its outage is expected to grow with the data. */
  readonly readsAllData?: boolean;
}

const virtualIP = '10.88.0.100';
const migration = {
  services: {
    migrate: { ...databaseClient, entrypoint: ['psql', '-c', 'alter table rows add column note text'] },
    web: { depends_on: { migrate: { condition: 'service_completed_successfully' } } },
  },
};

const backUp: Step = { run: ({ site }) => site.type('shoal backup schedule --now') };
const add = (site: Site, args: string): Promise<void> =>
  site.type(`shoal add ${args} --witness you@c --release ${site.installed} --yes`);
const switchAll = ({ servers }: Site, verb: 'powerOff' | 'powerOn'): Promise<unknown> =>
  Promise.all(servers.map((server) => server[verb]()));

async function serverOfPhotos(site: Site): Promise<Site['servers'][number]> {
  const pods = await site.ask('kubectl -n guestbook get pods -o wide');
  return site.servers.find(({ name }) => new RegExp(`^photos-.* Running .* ${name} `, 'm').test(pods));
}

/** How many visits had ended before the latest restore point or backup. Going back to that loses the later ones. */
let savedVisits = 0;

export const steps: Readonly<Record<string, Step>> = {
  import: {
    async run({ site, importPhotos }) {
      await importPhotos();
      await site.type('shoal deploy');
      await pointsUploaded(site);
    },
  },
  'first backup': backUp,
  'second backup': backUp,
  'deploy with a point': {
    prepare: ({ site }) => site.ask(`echo '${JSON.stringify(migration)}' >../migration.yaml`),
    async run({ site }) {
      savedVisits = site.visits.length;
      const said = await site.ask(
        'shoal deploy -f compose.yaml -f compose.override.yaml -f ../migration.yaml 2>&1 </dev/null',
      );
      say(said);
      assert.match(said, 'Took the restore point');
    },
  },
  'roll back with data': {
    prepare: ({ inVolume }) => inVolume('touch migrated'),
    async run({ site, inVolume }) {
      await site.type('shoal deploy --rollback --data --prune --yes --confirm guestbook');
      site.visits.length = savedVisits;
      assert.not.match(await inVolume('ls'), 'migrated');
    },
  },
  grow: {
    prepare: ({ site }) => Promise.all(site.servers.slice(1).map(site.renew)),
    async run({ site }) {
      site.members = site.servers;
      await add(site, `you@b --virtual-ip ${virtualIP} --move-claims`);
      await site.point(virtualIP);
    },
  },
  'reboot a server': {
    run: async ({ site }) => site.type(`shoal reboot you@${(await serverOfPhotos(site)).name} --yes`),
  },
  'lose a server': { run: async ({ site }) => (await serverOfPhotos(site)).powerOff() },
  'get it back': {
    async run({ site }) {
      await switchAll(site, 'powerOn');
      await settled(site);
    },
  },
  'cut the power of all': {
    readsAllData: true,
    async run({ site }) {
      await switchAll(site, 'powerOff');
      await switchAll(site, 'powerOn');
    },
  },
  'back up replicated volumes': { prepare: async ({ site }) => (savedVisits = site.visits.length), run: backUp.run },
  restore: {
    readsAllData: true,
    async prepare({ site }) {
      await site.stopVisits();
      await switchAll(site, 'powerOff');
      await site.ask('rm ../.kube/config');
      await Promise.all(site.servers.map(site.renew));
      site.visits.length = savedVisits;
      site.isVisited = true;
    },
    run: ({ site }) => add(site, `you@a you@b --restore ${site.repository} --key-file ../key --resume-backups`),
  },
};

/** A large point's upload outlasts its deployment, and would count towards the next step. */
function pointsUploaded(site: Site): Promise<unknown> {
  async function areUploaded(): Promise<boolean> {
    await sleep(2_000);
    return !JSON.parse(await site.ask(`kubectl get --raw ${pointsPath}/guestbook`)).points.some(isPending);
  }
  return until('the upload of the restore points', areUploaded, patienceMs);
}

/** Waits until the site would survive the loss of a machine. */
function settled(site: Site): Promise<unknown> {
  async function isSettled(): Promise<boolean> {
    await sleep(2_000);
    const { survival, problems } = await site.status();
    assert.is(survival.verdict, 'yes', JSON.stringify({ survival, problems }));
    return true;
  }
  return until('a site that would survive a failure', isSettled, patienceMs);
}

/** Checks the data, and deletes the old volumes that a step has replaced. */
export async function checkAndTidy({ site, checkPhotos }: Gallery): Promise<void> {
  if (site.members.length > 1 && site.members.every((server) => server.isOn())) await settled(site);
  await served(site);
  const acknowledged = site.visits.filter((row) => row !== null);
  const stored = new Set((await until('the rows', () => site.request('GET'), patienceMs)).split('\n'));
  assert.is(new Set(acknowledged).size, acknowledged.length, "a row's number was given out twice");
  assert.equal(
    acknowledged.filter((row) => !stored.has(row)),
    [],
    'rows were lost',
  );
  await checkPhotos();
  say(`the photos match their checksums, and all ${acknowledged.length} rows are kept`);

  const released = `kubectl get pv -o 'jsonpath={.items[?(@.status.phase=="Released")].metadata.name}'`;
  const patch = JSON.stringify({ spec: { persistentVolumeReclaimPolicy: 'Delete' } });
  await site.ask(`for name in $(${released}); do kubectl patch pv $name -p '${patch}'; done`);
  await until('the deletion of the old volumes', async () => (await site.ask(released)) === '', patienceMs);
}
