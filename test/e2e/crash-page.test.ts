// The page of a crash test's finding, in a real browser. With SHOAL_BROWSER=required, a missing browser is a failure.

import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { chromium } from 'playwright-core';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { app, dir, onLinux } from '../sim/crash-apps.ts';

const executablePath = '/usr/bin/chromium';
const hasBrowser = existsSync(executablePath) || process.env.SHOAL_BROWSER === 'required';
if (!hasBrowser) console.log('SKIP the page of a crash: Chromium is missing');

(hasBrowser ? onLinux : test.skip)(
  'it opens at the crash, marks steps and looks, and lists damaged files',
  async () => {
    const [file, why] = [join(dir, 'unsynced.json'), join(dir, 'why.html')];
    const steps = ['app: cd /data; echo 2 >new; mv new b; sync .'];
    const start = '[ -e a ] || save a 1; [ ! -e b ] || [ -s b ]';
    writeFileSync(file, JSON.stringify(app(start, { steps, looks: ['app: cat /data/a'] })));
    const flags = ['--run-images', '--jobs=1', '--runs=12', `--page=${why}`, `--out=${join(dir, 'findings')}`];
    const { status, stderr } = spawnSync(process.execPath, ['sim/main.ts', 'explore', file, ...flags]);
    assert.is(status, 1, String(stderr));

    const browser = await chromium.launch({ executablePath, args: ['--disable-gpu'] });
    try {
      const page = await browser.newPage({ offline: true });
      await page.goto(pathToFileURL(why).href);
      assert.match(await page.locator('#rows [aria-current=true]').textContent(), /^0\.000000 s.*crash.*a power cut/);
      assert.match(await page.locator('#cursor-text').textContent(), /^0\.000000 s.*crash/);
      const events = await page.locator('#rows').textContent();
      assert.match(events, /look.*cat \/data\/a succeeds(?!:)/);
      assert.match(events, /step.*mv new b; sync \. begins/);
      assert.match(await page.locator('#effects').textContent(), /damaged 1 file.*\/data\/new/s);
    } finally {
      await browser.close();
    }
  },
);

test.run();
