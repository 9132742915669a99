// `npm run pictures`: runs the manual's examples, and takes its pictures of the debugger and of the lab's plots. Needs Chromium.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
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
  await takePlots('docs/sweep.png', 'toleration', ['ten_shop_short_needlessEvictions', 'ten_shop_long_downtime']);
  await takePlots('docs/stragglers.png', 'stragglers', ['gpus_job_slow_ettr']);
} finally {
  await browser.close();
  rmSync(dir, { recursive: true });
}

function shoal(command: string, expectedStatus: number): void {
  const args = [resolve('runtime/cli/shoal.ts'), ...command.split(' ')];
  const { status, stderr } = spawnSync(process.execPath, args, { cwd: dir, encoding: 'utf8' });
  if (status !== expectedStatus) throw new Error(`shoal ${command} exited with ${status}: ${stderr}`);
}

async function takePlots(path: string, study: string, names: readonly string[]): Promise<void> {
  shoal(`lab examples/lab/${study}.yaml --out ${study}`, 0);
  const plots = names.map((name) => readFileSync(join(dir, study, `${name}.svg`), 'utf8'));
  const page = await browser.newPage({ offline: true });
  await page.setContent(`<main style="display: inline-grid">${plots.join('')}</main>`);
  await page.locator('main').screenshot({ path });
  console.log(`Wrote ${path}`);
}

async function take({ path, commands, arrange }: Picture): Promise<void> {
  for (const command of commands) shoal(command, 1);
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
