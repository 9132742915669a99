// Checks the built site: each link leads to a file and an anchor that exist, nothing loads from another host,
// and the bundled packages have their licenses.

import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { licensesFile } from './licenses.ts';

const origin = 'http://manual.invalid';

export function problemsOfSite(root: string): string[] {
  const read = (file: string): string => readFileSync(join(root, file), 'utf8');
  const pages = new Map(globSync('**/*.html', { cwd: root }).map((file) => [`/${file}`, read(file)]));

  function problemOf(page: string, tag: string, address: string): string | null {
    const url = new URL(address.replaceAll('&amp;', '&'), origin + page);
    if (url.protocol === 'data:') return null;
    if (url.origin !== origin) return tag === 'a' ? null : `${page} loads ${address} from another host`;
    const path = decodeURIComponent(url.pathname).replace(/\/$/, '/index.html');
    const anchor = decodeURIComponent(url.hash.slice(1));
    const exists = anchor === '' ? existsSync(join(root, path)) : pages.get(path)?.includes(` id="${anchor}"`);
    return exists ? null : `${page} has a broken link to ${address}`;
  }

  const inPages = [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<(\w+)\s(?:[^<>]*\s)?(?:href|src)="([^"]*)"/g)].flatMap(
      ([, tag = '', address = '']) => problemOf(page, tag, address) ?? [],
    ),
  );
  const inStyles = globSync('**/*.css', { cwd: root })
    .filter((file) => /(url\(|@import\s*)["']?(https?:)?\/\//.test(read(file)))
    .map((file) => `/${file} loads from another host`);
  const unlicensed = ['mermaid', '@mermaid-js/core', '@vue/runtime-core', 'minisearch']
    .filter((name) => !read(licensesFile).includes(`== ${name} `))
    .map((name) => `/${licensesFile} lacks ${name}`);
  return [...new Set(inPages), ...inStyles, ...unlicensed];
}
