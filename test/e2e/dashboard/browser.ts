// Chromium and `shoal dashboard`, for the dashboard's tests. With SHOAL_SCREENSHOTS=DIR, pictures are saved there.

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { until } from '../cluster.ts';

export const executablePath = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'].find(
  existsSync,
);
const patienceMs = 180_000;
export const wide = { width: 1280, height: 720 };
/** Script errors, dialogs, policy violations and requests to other origins. */
export const incidents = [];

const children = [];
let browser;

export async function openPage(url, options = {}) {
  browser ??= await chromium.launch({ executablePath, args: ['--disable-gpu'] });
  const page = await browser.newPage({ viewport: wide, ...options });
  page.setDefaultTimeout(patienceMs);
  page.on('pageerror', (error) => incidents.push(error.stack));
  page.on('dialog', (dialog) => incidents.push(dialog.message()));
  page.on('console', (message) => /Content.Security|Trusted/.test(message.text()) && incidents.push(message.text()));
  page.on('request', (request) => request.url().startsWith(new URL(url).origin) || incidents.push(request.url()));
  await page.goto(url);
  return page;
}

export async function startDashboard(kubeconfig) {
  const shoal = join(import.meta.dirname, '../../../runtime/cli/shoal.ts');
  const child = spawn(process.execPath, [shoal, 'dashboard', '--no-open', '--kubeconfig', kubeconfig], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(child);
  process.once('exit', () => child.kill());
  let output = '';
  child.stdout.on('data', (data) => {
    output += data;
  });
  return { link: (index = 0) => until('a link', () => output.match(/http:\S+(?=\n)/g)?.[index], patienceMs) };
}

export async function closeAll() {
  for (const child of children) child.kill();
  await browser?.close();
}

export const go = (page, route) =>
  page.evaluate((hash) => {
    location.hash = hash;
  }, route);

export async function sees(page, text, pictureName) {
  await page
    .getByText(text)
    .filter({ visible: true })
    .first()
    .waitFor()
    .catch(async () => {
      throw new Error(`${page.url()} does not show ${text}:\n${await page.innerText('body')}\n${incidents.join('\n')}`);
    });
  const dir = process.env['SHOAL_SCREENSHOTS'];
  if (dir && pictureName) await page.screenshot({ path: join(dir, `${pictureName}.png`), fullPage: true });
}
