// `npm run pictures`: runs the manual's examples, and takes its pictures of the debugger. Needs Chromium.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { chromium } from 'playwright-core';
import type { Page } from 'playwright-core';

interface Picture {
  readonly path: string;
  /** Each finds a failure, and the last writes why.html. */
  readonly commands: readonly string[];
  /** Clicks what a reader would, to bring the cause into view. */
  arrange(page: Page): Promise<void>;
}

const pictures: readonly Picture[] = [
  {
    path: 'docs/crash.png',
    commands: ['sim explore --run-images examples/crashes/notes.yaml --page why.html'],
    async arrange(page) {
      await page.getByLabel('printed lines').uncheck();
      await page.locator('#effects button').first().click();
    },
  },
  {
    path: 'docs/debugger.png',
    commands: [
      'sim run examples/programs/tickets.yaml --seeds 20 --jobs 1 --save bug.yaml',
      'sim run bug.yaml --page why.html',
    ],
    arrange: (page) => page.locator('#cause button').click(),
  },
];

const viewport = { width: 1_000, height: 400 };
const marginPixels = 8;

const dir = mkdtempSync(join(tmpdir(), 'shoal-pictures-'));
const browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
try {
  cpSync('examples', join(dir, 'examples'), { recursive: true });
  for (const picture of pictures) await take(picture);
} finally {
  await browser.close();
  rmSync(dir, { recursive: true });
}

async function take({ path, commands, arrange }: Picture): Promise<void> {
  for (const command of commands) {
    const args = [resolve('runtime/cli/shoal.ts'), ...command.split(' ')];
    const { status, stderr } = spawnSync(process.execPath, args, { cwd: dir, encoding: 'utf8' });
    if (status !== 1) throw new Error(`shoal ${command} should find a failure, but exited with ${status}: ${stderr}`);
  }
  const page = await browser.newPage({ viewport, offline: true });
  await page.goto(pathToFileURL(join(dir, 'why.html')).href);
  // A shorter list of events keeps the picture within one screen.
  await page.evaluate("document.querySelector('#frame').style.maxHeight = '230px'");
  await arrange(page);
  const bottom = await page.evaluate<number>(
    "document.querySelector('#events').getBoundingClientRect().bottom + scrollY",
  );
  const clip = { x: 0, y: 0, width: viewport.width, height: bottom + marginPixels };
  await page.screenshot({ path, clip, fullPage: true });
  console.log(`Wrote ${path}`);
}
