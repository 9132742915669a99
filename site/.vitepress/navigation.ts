// The sidebar, and each page's links to the previous and the next one. They follow the manual's two lists of pages:
// the guide in docs/README.md, and the reference in docs/contents.md.

import type { DefaultTheme } from 'vitepress';
import { read } from '../pages.ts';

interface Link {
  readonly text: string;
  readonly link: string;
}

interface Group {
  readonly text: string;
  readonly items: Link[];
}

const contents: Link = { text: 'All pages', link: '/contents' };
const guide = groupsOf('docs/README.md', [contents]);
const reference = groupsOf(
  'docs/contents.md',
  guide.flatMap(({ items }) => items),
);

export const guideSidebar: DefaultTheme.SidebarItem[] = guide.map((group) => ({ ...group, collapsed: false }));

export const referenceSidebar: DefaultTheme.SidebarItem[] = [
  contents,
  ...reference.map((group) => ({ ...group, collapsed: true })),
];

/** A page leads on only within its group, so that one reader's path doesn't run into another's. */
export function neighboursOf(link: string): { prev: Link | false; next: Link | false } {
  for (const { items } of [...guide, ...reference]) {
    const index = items.findIndex((item) => item.link === link);
    if (index !== -1) return { prev: items[index - 1] ?? false, next: items[index + 1] ?? false };
  }
  return { prev: false, next: false };
}

/** One group for each section of `source` that links to other pages than those of `except`. */
function groupsOf(source: string, except: readonly Link[]): Group[] {
  const sections = read(source).split(/^## /m).slice(1);
  return sections.flatMap((section) => {
    const items = linksIn(section).filter(({ link }) => !except.some((other) => other.link === link));
    return items.length === 0 ? [] : { text: section.slice(0, section.indexOf('\n')), items };
  });
}

/** Only lists name a section's pages. A link in its prose is an aside. */
function linksIn(section: string): Link[] {
  const text = section.match(/^(?:-|\d+\.) .*/gm)?.join('\n') ?? '';
  const links = [...text.matchAll(/\[([^\]]+)\]\(([\w/-]+)\.md[)#]/g)];
  return links.map(([, title = '', path]) => ({ text: title.replaceAll('`', ''), link: `/${path}` }));
}
