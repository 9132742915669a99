// The databases that need no data journal. Each has come back from crash images of a volume without one, through its
// image's entrypoint. docs/internals/volumes.md has the figures, also of those that haven't.

import { parseImageName } from '../../objects/records/images/image-name.ts';
import type { Container } from '../../objects/types.ts';

interface KnownDatabase {
  readonly name: string;
  /** The name of its official image, in the folder `library` of Docker Hub or of a mirror. */
  readonly image: string;
  readonly servers: readonly string[];
  /** The places at which the image expects a volume. */
  readonly mountPaths: RegExp;
  /** The variable that moves its data directory. */
  readonly variable?: string;
  /** Matches an argument with which it may write without syncing. Only the journal then keeps its writes in order. */
  readonly riskyArgument: RegExp;
}

const knownDatabases: readonly KnownDatabase[] = [
  {
    name: 'PostgreSQL',
    image: 'postgres',
    servers: ['postgres'],
    mountPaths: /^\/var\/lib\/postgresql(\/data|\/\d+\/docker)?$/,
    variable: 'PGDATA',
    riskyArgument: /^-F$|(fsync|full[_-]page[_-]writes|archive[_-]command|config[_-]file)=/i,
  },
];

/** The database whose data directory this container has at `mountPath`, or null. */
export function databaseAt(container: Container, mountPath: string): string | null {
  const repository = parseImageName(container.image)?.repository ?? '';
  const known = knownDatabases.find(({ image }) => repository.endsWith(`/library/${image}`));
  if (known === undefined || !runsServer(container, known)) return null;
  const { command = [], args = [] } = container;
  if ([...command, ...args].some((word) => known.riskyArgument.test(word))) return null;
  const place = mountPath.replace(/\/+$/, '');
  const moved = container.env?.findLast(({ name }) => name === known.variable);
  const isData = moved === undefined ? known.mountPaths.test(place) : `${moved.value}/`.startsWith(`${place}/`);
  return isData ? known.name : null;
}

/** The same image also runs dumps and scripts. Its entrypoint takes a first argument with a dash for the server's. */
function runsServer({ command = [], args = [] }: Container, { servers }: KnownDatabase): boolean {
  const words = [...(command.length === 0 ? ['docker-entrypoint.sh'] : command), ...args];
  const [program, next] = words.map((word) => (word.startsWith('-') ? '-' : word.replace(/.*\//, '')));
  if (program !== 'docker-entrypoint.sh') return servers.includes(program ?? '');
  return next === undefined || next === '-' || servers.includes(next);
}
