// Finds the hosts in a variable or a word of a command, which show whom a service calls if it has no `depends_on`.

import type { ComposeService } from './project.ts';

/** The names by which others can call a service. */
export const namesOf = (name: string, { container_name, hostname, networks }: ComposeService): string[] =>
  [
    name,
    container_name,
    hostname,
    ...Object.values(networks ?? {}).flatMap((network) => network?.aliases ?? []),
  ].filter((each) => each !== undefined);

/**
 * The hosts in `db`, `db:5432`, `scheme://user@db/name`, `user@tcp(db)` and `host=db`, spelled as Services are. A word
 * of a sentence or of a path is none.
 */
export function hostsIn(text: string): string[] {
  const found = text.matchAll(/(?<=^|\/\/|[@=,(])[\w.-]+(?=$|[:/?;,&)]|\s+\w+=)|(?<=\s)[\w.-]+(?=:\d)/g);
  return [...found].map(([host]) => host.toLowerCase().replaceAll('_', '-'));
}
