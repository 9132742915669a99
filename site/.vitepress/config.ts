// VitePress's settings. The pages are plain Markdown as GitHub shows it, so Vue's and VitePress's own syntax is off.

import { defineConfig } from 'vitepress';
import type { MarkdownOptions } from 'vitepress';
import { licensesFile, listLicenses } from '../licenses.ts';
import { guideSidebar, neighboursOf, referenceSidebar } from './navigation.ts';
import { search, searchByPage } from './search.ts';

const library = {
  text: 'Library reference',
  collapsed: true,
  items: [
    { text: 'shoal', link: '/library/shoal' },
    { text: 'shoal/sim', link: '/library/shoal/sim' },
  ],
};

/** HTML by language and code. VitePress renders each page for the search too, and highlighting is the slow part. */
const highlighted = new Map<string, string>();

const markdown: MarkdownOptions = {
  html: false,
  linkify: false,
  attrs: { disable: true },
  // A long sentence in a command's output wraps, but a table's row keeps its columns.
  codeTransformers: [
    {
      line(node, number) {
        const text = this.source.split('\n')[number - 1] ?? '';
        const label = /^ +[A-Z][a-z ]+: +/.exec(text)?.[0] ?? '';
        const isRow = /\S {2}/.test(text.slice(label.length));
        if (this.options.lang !== 'console' || isRow) return;
        this.addClassToHast(node, 'sentence');
        node.properties['style'] = `--indent: ${label.length || text.length - text.trimStart().length + 2}ch`;
      },
    },
  ],
  // GitHub's anchors, which the pages' links use.
  anchor: {
    level: [1, 2, 3],
    slugify: (heading) =>
      heading
        .toLowerCase()
        .replace(/[^\p{L}\d_ -]/gu, '')
        .replaceAll(' ', '-'),
  },
  config({ renderer: { rules }, utils, block }) {
    block.ruler.disable('snippet');
    for (const name of ['text', 'code_inline']) {
      const render = rules[name]!;
      rules[name] = (...args) => render(...args).replaceAll('{{', '{<wbr>{');
    }
    // A browser would break a line between a flag's dashes and its name.
    const inline = rules.code_inline!;
    rules.code_inline = (...args) =>
      inline(...args).replaceAll(/(?<=[ >])--[a-z][\w-]*/g, '<span class="flag">$&</span>');
    const fence = rules.fence!;
    rules.fence = rules.code_block = (tokens, index, ...rest) => {
      const { info, content } = tokens[index]!;
      if (info !== 'mermaid')
        return highlighted.getOrInsertComputed(`${info}\n${content}`, () => fence(tokens, index, ...rest));
      return `<StateChart source="${utils.escapeHtml(encodeURIComponent(content))}" />`;
    };
  },
};

export default defineConfig({
  title: 'Shoal',
  description: 'Kubernetes without a master',
  srcDir: 'pages',
  outDir: 'dist',
  metaChunk: true,
  // check.ts follows the links instead, and also checks their anchors.
  ignoreDeadLinks: true,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown,
  transformPageData({ relativePath, frontmatter }) {
    Object.assign(frontmatter, neighboursOf(`/${relativePath.replace(/\.md$/, '')}`));
  },
  vite: { plugins: [searchByPage, listLicenses], build: { chunkSizeWarningLimit: 4_000, reportCompressedSize: false } },
  themeConfig: {
    nav: [
      { text: 'Guide', link: '/' },
      { text: 'Reference', link: '/contents' },
      { text: 'Commands', link: '/reference/commands' },
      { text: 'Overview', link: '/project/overview' },
      { text: 'Changelog', link: '/project/changelog' },
    ],
    sidebar: [
      ...guideSidebar,
      { text: 'Reference', items: [...referenceSidebar, library] },
      { items: [{ text: 'Licenses of this site', link: `/${licensesFile}` }] },
    ],
    search: { provider: 'local', options: search },
  },
});
