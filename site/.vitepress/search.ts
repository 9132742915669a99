// Builds the site's search, which runs in the browser. It has two indexes: ours of whole pages, and VitePress's of sections.

import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import MiniSearch from 'minisearch';
import type { DefaultTheme, Plugin } from 'vitepress';
import { keywords } from './search-keywords.ts';
import { pageOptions, sectionOptions } from './search-terms.ts';

export const search: DefaultTheme.LocalSearchOptions = { detailedView: true, miniSearch: { options: sectionOptions } };

/** VitePress has no setting for ranking pages, so this gives its search box page-index.ts in place of MiniSearch. */
export const searchByPage: Plugin = {
  name: 'search-by-page',
  enforce: 'pre',
  resolveId: (source, importer = '') =>
    source === 'minisearch' && importer.includes('VPLocalSearchBox')
      ? fileURLToPath(new URL('./page-index.ts', import.meta.url))
      : null,
  // Only browsers search, so the build that renders the pages needs no index of sections.
  load: (id, options) => (options?.ssr === true && id === '/@localSearchIndex' ? 'export default {}' : null),
};

/** Indexes the Markdown in `folder`, and writes the index there for page-index.ts. */
export function writePageIndex(folder: string): void {
  const files = globSync('**/*.md', { cwd: folder }).toSorted();
  const missing = Object.keys(keywords).filter((page) => !files.includes(`${page}.md`));
  if (missing.length > 0) throw new Error(`search-keywords.ts names pages that don't exist: ${missing.join(', ')}`);

  const index = new MiniSearch(pageOptions);
  for (const file of files) {
    const text = readFileSync(join(folder, file), 'utf8').replace(/\]\([^)]*\)/g, ']');
    const [title, ...headings] = text.replace(/^(```|~~~~)[^]*?^\1/gm, '').match(/(?<=^#{1,3} ).*/gm) ?? [];
    const page = file.replace(/\.md$/, '');
    const address = `/${page}.html`.replace(/\/index\.html$/, '/');
    index.add({ id: address, title, headings: headings.join(', '), keywords: keywords[page], text });
  }
  writeFileSync(join(folder, 'page-index.json'), JSON.stringify(index));
}
