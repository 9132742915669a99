// Gives the guestbook a volume of photos, which every visit needs, and a client that keeps its database busy.

import { createCipheriv, createHash } from 'node:crypto';
import { once } from 'node:events';
import { pipeline } from 'node:stream/promises';
import { pack } from 'tar-stream';
import * as assert from 'uvu/assert';
import type { openSite } from '../../../test/trials/life/site.ts';

export type Site = Awaited<ReturnType<typeof openSite>>;

export interface Gallery {
  readonly site: Site;
  importPhotos(): Promise<void>;
  checkPhotos(): Promise<void>;
  /** Runs a script, which has no single quotes, in the photos' volume. */
  inVolume(script: string): Promise<string>;
}

const photoBytes = 100_000;
const photosPerAlbum = 200;

export const databaseClient = {
  image: 'postgres',
  environment: { PGHOST: 'db', PGUSER: 'postgres', PGPASSWORD: 'example' },
  depends_on: { db: { condition: 'service_healthy' } },
};

/** Twenty commits a second, all over a table of 20 MB. */
const load = `alter system set max_wal_size = '48MB';
alter system set min_wal_size = '32MB';
select pg_reload_conf();
create table if not exists views as select id, 0 as count, repeat('x', 1000) from generate_series(1, 20000) id;
create index if not exists by_id on views (id);
update views set count = count + 1 where id = (select (random() * 20000)::int) \\watch 0.05`;

/** A shell that is process 1 ends at a signal only while it waits. */
const stoppable = (script: string): string[] => ['sh', '-c', `trap exit TERM; ${script} & wait`];

function overridesFor(megabytes: number): object {
  const photos = {
    image: 'postgres',
    entrypoint: stoppable('httpd -f -vv -p 8080 -h /photos 2>>/photos/access.log'),
    expose: ['8080'],
    restart: 'always',
    volumes: ['photos:/photos'],
  };
  const busy = {
    ...databaseClient,
    environment: { ...databaseClient.environment, LOAD: load },
    entrypoint: stoppable('while sleep 1; do printenv LOAD | psql -Xq >/dev/null; done'),
    restart: 'always',
  };
  const volumes = { photos: { 'x-shoal': { size: `${Math.ceil(megabytes * 1.3) + 128}Mi` } } };
  return { services: { photos, busy }, volumes };
}

const photoName = (number: number): string =>
  `albums/${String(Math.floor(number / photosPerAlbum)).padStart(5, '0')}/${String(number).padStart(8, '0')}.jpg`;

export async function withPhotos(site: Site, megabytes: number): Promise<Gallery> {
  const visit = `timeout 4 wget -q -O /dev/null http://photos:8080/${photoName(0)} || return 1`;
  await site.ask(`cat >compose.override.yaml <<'END'\n${JSON.stringify(overridesFor(megabytes))}\nEND`);
  await site.ask(`sed -i '/^add() {/a ${visit}' rows.sh`);
  const inVolume = (script: string): Promise<string> =>
    site.ask(`shoal compose exec -T photos sh -ec 'cd /photos; ${script}' </dev/null`);
  /** Of all that `md5sum` prints for the photos, in the order of their names. */
  const checksum = createHash('md5');

  /** They are noise, so nothing can compress or deduplicate them. */
  async function packPhotos(archive: ReturnType<typeof pack>): Promise<void> {
    const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
    for (let number = 0; number < Math.max(1, (megabytes * 1e6) / photoBytes); number += 1) {
      const name = photoName(number);
      const photo = noise.update(Buffer.alloc(photoBytes));
      checksum.update(`${createHash('md5').update(photo).digest('hex')}  ${name}\n`);
      await new Promise((resolve) => archive.entry({ name }, photo, resolve));
    }
    archive.finalize();
  }

  return {
    site,
    inVolume,
    async importPhotos() {
      const { laptop } = site;
      const child = laptop.spawn(laptop.shell('cd guestbook; shoal compose data import -y photos - 2>&1', 'you'));
      child.stdout.pipe(process.stdout);
      const archive = pack();
      const [[code]] = await Promise.all([once(child, 'close'), pipeline(archive, child.stdin), packPhotos(archive)]);
      assert.is(code, 0, 'the exit code of the import');
    },
    async checkPhotos() {
      const found = await inVolume('find albums -type f | sort | xargs md5sum | md5sum');
      assert.is(found.slice(0, 32), checksum.copy().digest('hex'), 'the photos differ from those that were imported');
    },
  };
}
