// The databases that need no data journal. Each has come back from crash images of a volume without one, through its
// image's entrypoint. docs/internals/volumes.md has the figures, also of those that haven't.

import { parseImageName } from '../../objects/records/images/image-name.ts';
import type { Container, EnvVar } from '../../objects/types.ts';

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
  /** Match the mounts and variables through which it can get such settings unseen. */
  readonly riskyMount?: RegExp;
  readonly riskyVariable?: RegExp;
  /** A variable that holds further arguments. */
  readonly argumentsVariable?: string;
}

const knownDatabases: readonly KnownDatabase[] = [
  {
    name: 'PostgreSQL',
    image: 'postgres',
    servers: ['postgres'],
    mountPaths: /^\/var\/lib\/postgresql(\/data|\/\d+\/docker)?$/,
    variable: 'PGDATA',
    riskyArgument: /^-F$|(fsync|full[_-]page[_-]writes|archive[_-]command|config[_-]file)=/i,
    // initdb copies the sample in the shared folder to postgresql.conf.
    riskyMount: /postgresql(\.auto)?\.conf|\/conf\.d(\/|$)|^\/usr(\/local)?\/share\/postgresql(\/\d+)?\/?$/,
    riskyVariable: /^POSTGRES_INITDB_ARGS_FILE$/,
    argumentsVariable: 'POSTGRES_INITDB_ARGS',
  },
  {
    name: 'MariaDB',
    image: 'mariadb',
    servers: ['mariadbd', 'mysqld'],
    mountPaths: /^\/var\/lib\/mysql$/,
    // It doesn't sync its binary and relay logs, and can't read one that ends in zeros.
    riskyArgument: /^-h|log[_-]bin|relay|wsrep|defaults|datadir|sync|doublewrite|flush|storage[_-]engine/i,
    riskyMount: /^\/etc(\/mysql(\/.*)?)?\/?$|my\.cnf/,
    riskyVariable: /^(MARIADB|MYSQL)_(HOME|MASTER_HOST)$/,
  },
];

/** An argument whose name comes from a variable. */
const hiddenSetting = /^[^=]*\$\(/;

/** The database whose data directory this container has at `mountPath`, or null. `inherited` resolves its `envFrom`. */
export function databaseAt(
  container: Container,
  mountPath: string,
  inherited = (): readonly EnvVar[] => [],
): string | null {
  const repository = parseImageName(container.image)?.repository ?? '';
  const known = knownDatabases.find(({ image }) => repository.endsWith(`/library/${image}`));
  if (known === undefined || !runsServer(container, known)) return null;
  const env = [...inherited(), ...(container.env ?? [])];
  if (mayNotSync({ ...container, env }, known)) return null;
  const place = mountPath.replace(/\/+$/, '');
  const moved = env.findLast(({ name }) => name === known.variable);
  const isData = moved === undefined ? known.mountPaths.test(place) : `${moved.value}/`.startsWith(`${place}/`);
  return isData ? known.name : null;
}

function mayNotSync(
  { command = [], args = [], volumeMounts = [], env = [] }: Container,
  known: KnownDatabase,
): boolean {
  return (
    [...command, ...args].some((word) => known.riskyArgument.test(word) || hiddenSetting.test(word)) ||
    volumeMounts.some(({ mountPath }) => known.riskyMount?.test(mountPath)) ||
    env.some(({ name }) => known.riskyVariable?.test(name)) ||
    env.some((variable) => variable.name === known.argumentsVariable && hasRiskyArguments(variable, known))
  );
}

/** A value that comes from elsewhere, wholly or in part, may hold any argument. */
function hasRiskyArguments({ value = '', valueFrom }: EnvVar, known: KnownDatabase): boolean {
  return valueFrom !== undefined || value.includes('$') || known.riskyArgument.test(value);
}

/** The same image also runs dumps and scripts. Its entrypoint takes a first argument with a dash for the server's. */
function runsServer({ command = [], args = [] }: Container, { servers }: KnownDatabase): boolean {
  const words = [...(command.length === 0 ? ['docker-entrypoint.sh'] : command), ...args];
  const [program, next] = words.map((word) => (word.startsWith('-') ? '-' : word.replace(/.*\//, '')));
  if (program !== 'docker-entrypoint.sh') return servers.includes(program ?? '');
  return next === undefined || next === '-' || servers.includes(next);
}
