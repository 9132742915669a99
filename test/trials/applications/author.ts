// A test client that uploads files and publishes posts on one site, and later reads back all that the site
// acknowledged.

import { randomBytes, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../until.ts';
import { mustSurvive, unsyncedMsMax } from '../volumes/unsynced.ts';
import type { Write } from '../volumes/unsynced.ts';
import type { Site } from './sites.ts';
import type { Stage } from './stage.ts';

interface Upload extends Write {
  readonly url: string;
  readonly text: string;
}

export interface Audit {
  readonly posts: number;
  readonly lostPosts: readonly string[];
  /** The number of uploads that were required to survive. */
  readonly uploads: number;
  readonly damagedUploads: readonly Upload[];
  /** The number of damaged uploads that were written so shortly before a fault that their loss is allowed. */
  readonly excused: number;
}

const pauseMs = 250;
const patienceMs = 300_000;

export function createAuthor(site: Site, download: Stage['download']) {
  const posts: (Write & { title: string })[] = [];
  const uploads: Upload[] = [];
  let isWriting = false;
  let writing = Promise.resolve();
  let failures = 0;
  let lastFailure = new Error('no request has failed');

  async function publish(): Promise<void> {
    const title = randomUUID();
    // Make the file span several blocks, so that partial damage is possible too.
    const text = randomBytes(10_000).toString('hex').replaceAll(/.{80}/g, '$&\n');
    const startMs = performance.now();
    const url = await site.upload(`${title}.txt`, text);
    uploads.push({ url, text, startMs, endMs: performance.now() });
    await site.post(title);
    posts.push({ title, startMs, endMs: performance.now() });
  }

  async function write(): Promise<void> {
    while (isWriting) {
      await publish().catch((error: Error) => {
        lastFailure = error;
        failures += 1;
      });
      await sleep(pauseMs);
    }
  }

  return {
    name: site.name,
    failures: () => failures,
    start(): void {
      isWriting = true;
      writing = write();
    },
    stop(): Promise<void> {
      isWriting = false;
      return writing;
    },
    /** Waits for `count` more posts with their uploads, and returns the time at which the first was acknowledged. */
    async published(count: number): Promise<number> {
      const sinceMs = performance.now();
      function firstMs(): number {
        const later = posts.filter(({ startMs }) => startMs > sinceMs);
        if (later.length < count) throw lastFailure;
        return later[0].endMs;
      }
      return until(`${count} posts on ${site.name}`, firstMs, patienceMs);
    },
    /** Reads back every acknowledged post and upload. Call it only while the author is stopped. */
    async audit(faultsMs: readonly number[]): Promise<Audit> {
      const titles = new Set(await until(`the posts of ${site.name}`, site.titles, patienceMs));
      const urls = uploads.map(({ url }) => url);
      const bodies = await until(`the uploads of ${site.name}`, () => download(urls), patienceMs);
      const isPromised = (upload: Upload): boolean => mustSurvive(upload, faultsMs, unsyncedMsMax);
      const damaged = uploads.filter(({ text }, index) => bodies[index] !== text);
      return {
        posts: posts.length,
        lostPosts: posts.map(({ title }) => title).filter((title) => !titles.has(title)),
        uploads: uploads.filter(isPromised).length,
        damagedUploads: damaged.filter(isPromised),
        excused: damaged.filter((upload) => !isPromised(upload)).length,
      };
    },
  };
}
