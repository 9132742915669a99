// `browse.ts LINK PROJECT…` opens each project's page of the dashboard, also at a phone's width, and prints their texts.

import { closeAll, go, incidents, openPage, sees, wide } from '../../e2e/dashboard/browser.ts';

const [link, ...projects] = process.argv.slice(2);
const page = await openPage(link);
const text = async () => (await page.innerText('body')).replaceAll(/\s+/g, ' ');
await sees(page, projects[0], 'overview');
const overview = await text();
const pages = {};
for (const project of projects) {
  await page.setViewportSize(wide);
  await go(page, `/projects/${project}?period=hours`);
  await page.reload();
  await sees(page, 'Volume data', project);
  pages[project] = await text();
  await page.setViewportSize({ width: 390, height: 800 });
  await sees(page, 'Volume data', `${project}-phone`);
  if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth))
    incidents.push(`${project} is too wide`);
}
console.log(JSON.stringify({ overview, pages, errors: incidents }));
await closeAll();
