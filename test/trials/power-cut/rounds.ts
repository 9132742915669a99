// The commands that the `power-cut` trial interrupts. Each round prepares one, and hands it to `withCut`.

import * as assert from 'uvu/assert';

const logins = (servers): string => servers.map(({ name }) => `you@${name}`).join(' ');

/** Makes a new cluster of empty machines, and deploys the site. */
export async function moveIn(site, release: string, type = site.type): Promise<void> {
  site.expected = null;
  await Promise.all([site.install(release), site.ask('rm -f ../.kube/config'), ...site.servers.map(site.renew)]);
  await type(`shoal add ${logins(site.servers)} --release ${release} --yes`);
  site.expected = { image: await site.newPage('image/www'), data: await site.newPage('image/data'), notes: [] };
  await site.type('shoal deploy');
}

/** These begin with empty machines. The others need the site. */
export const foundingRounds = ['add', 'upgrade'];
/** These replace the volume, so the visitor adds nothing meanwhile. */
export const quietRounds = ['import', 'restore', 'backup'];

async function backUpAndRestore(site, typeBackup, typeRestore): Promise<void> {
  await site.ask('rm -f ../backup; [ -e ../key ] || shoal backup keygen ../key');
  await typeBackup(`shoal backup ../backup --key-file ../key --repository ${site.repository}`);
  await site.expectIntact('after the backup');
  // That check's note is newer than the backup.
  site.expected.notes.pop();
  await site.ask("kubectl -n site exec service/web -- sh -c 'rm /data/note-* /data/page; sync /data'");
  await site.shareRepository();
  await typeRestore('shoal restore ../backup --key-file ../key --namespace site --yes');
}

export const rounds = {
  add: ({ site, release, withCut }) => moveIn(site, release, withCut),
  async replace({ site, release, withCut }) {
    const dead = site.servers.at(-1);
    await site.untilItSurvives();
    await site.renew(dead);
    await site.expectIntact(`without ${dead.name}`);
    await withCut(`shoal add you@${dead.name} --replace ${dead.name} --release ${release} --yes`, dead);
  },
  async upgrade({ site, release, earlier, withCut }) {
    await moveIn(site, earlier);
    await site.install(release);
    if (site.servers.length > 1) await site.untilItSurvives();
    // The earlier release has run for a while.
    for (const server of site.servers) server.flush();
    await withCut(`shoal upgrade ${logins(site.servers)} --release ${release} --yes`);
    const version = await site.ask('shoal --version');
    for (const server of site.servers) assert.is(await server.run('shoal --version'), version);
  },
  async deploy({ site, withCut }) {
    site.expected.image = await site.newPage('image/www');
    await withCut('shoal deploy');
  },
  async import({ site, withCut }) {
    site.expected = { ...site.expected, data: await site.newPage('files'), notes: [] };
    await withCut('shoal compose data import data ./files --yes --confirm site');
  },
  backup: ({ site, withCut }) => backUpAndRestore(site, withCut, site.type),
  restore: ({ site, withCut }) => backUpAndRestore(site, site.type, withCut),
};
