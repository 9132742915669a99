// A compose service's container starts afresh after every crash, restart and failover, so a database outside its
// volumes is lost. These rules tell such a database by the names of the files that a container has written.

import { conditionOf } from '../../conditions.ts';
import { shoalKey } from '../../keys.ts';
import type { ObjectMeta, Pod } from '../../types.ts';

/** On a pod: the paths, separated by commas, whose files the owner can do without. */
export const scratchAnnotation = shoalKey('scratch');

/** Present only while it holds. Its message has one path on each line. */
export const strayDatabaseCondition = 'shoal.dev/DatabaseOutsideVolumes';

export const scratchPathsIn = (metadata: Partial<ObjectMeta> | undefined): string[] =>
  metadata?.annotations?.[scratchAnnotation]?.split(',') ?? [];

const sqliteGlobs = ['*.db', '*.db3', '*.sqlite', '*.sqlite3'];

/** As `find -name` takes them: SQLite, Bolt, H2 and DuckDB; PostgreSQL, MySQL, MongoDB, and Redis with its log on. */
export const databaseFileGlobs = [
  ...sqliteGlobs,
  // A database that came with the image stays untouched until SQLite's write-ahead log holds about 4 MB.
  ...sqliteGlobs.map((glob) => `${glob}-wal`),
  '*.duckdb',
  'pg_control',
  'ibdata1',
  'WiredTiger.turtle',
  '*.aof',
];

/** Temporary folders, and those in which the system, package managers and browsers keep what they can make again. */
const systemFolder =
  /^\/(dev|run|etc\/(?!.*\/)|etc\/(postfix|mail|pki)|usr\/lib\/sysimage|var\/(run|log|spool|lib\/(rpm|dnf|yum|apt|dpkg|postfix|sss|nscd|nfs|plocate|mlocate|fail2ban)))(\/|$|(?<=\/))/;
const disposableFolder = /\/\.?(pki|npm|mozilla|chromium|google-chrome|node_modules|site-packages)\//;
/** What tools note for their own use, wherever they run: a checkout's index, a shell's history, trust and login caches. */
const toolFolder = /\/(\.(svn|ipython|gnupg|rpmdb|pnpm-store)|\.local\/share\/(jupyter|pnpm)|\.config\/gcloud)\//;
/** The stores of RPM and NSS, and Jupyter's journal of edits. */
const toolFile = /\/(rpmdb\.sqlite|(cert[89]|key[34]|secmod|\.jupyter_ystore)\.db)$/;
const disposableWord = /^(te?mp|.*caches?|sessions?|locks?|celerybeat|thumbs)$/;
const pathsMax = 5;
const pathLengthMax = 300;

const isDatabaseName = (name: string): boolean =>
  databaseFileGlobs.some((glob) => (glob.startsWith('*') ? name.endsWith(glob.slice(1)) : name === glob));

export const isScratchPath = (path: string, scratch: readonly string[]): boolean =>
  scratch.some((each) => `${path}/`.startsWith(`${each}/`));

/** The databases among a container's written files: a file, or a server's whole folder. Sorted, and only a few. */
export function strayDatabasesAmong(files: readonly string[], scratch: readonly string[]): string[] {
  const isDisposable = (path: string): boolean =>
    systemFolder.test(path) ||
    disposableFolder.test(path) ||
    toolFolder.test(path) ||
    toolFile.test(path) ||
    path
      .toLowerCase()
      .split(/[^a-z]+/)
      .some((word) => disposableWord.test(word));
  const found = files
    .filter((path) => isDatabaseName(path.slice(path.lastIndexOf('/') + 1)))
    .map((path) => path.replace(/-wal$/, ''))
    .filter(
      (path) =>
        !isDisposable(path) && !isScratchPath(path, scratch) && path.length <= pathLengthMax && !/\p{Cc}/u.test(path),
    )
    .map((path) => path.replace(/\/(global\/pg_control|ibdata1|WiredTiger\.turtle|appendonlydir\/[^/]+)$/, '/'));
  return [...new Set(found)].sort().slice(0, pathsMax);
}

export const strayDatabasesOf = ({ status }: Pod): string[] =>
  conditionOf(status?.conditions, strayDatabaseCondition)?.message?.split('\n', pathsMax) ?? [];

export const hasStrayDatabase = (pod: Pod): boolean => strayDatabasesOf(pod).length > 0;

/** Says what is at risk, and which line of the compose file mends it. */
export function strayDatabaseText(service: string, paths: readonly string[]): string {
  const [first = ''] = paths;
  const folder = first.slice(0, first.lastIndexOf('/'));
  // A volume would freeze whatever else the image has in that folder, such as the application's code.
  const isOwnFolder =
    first.endsWith('/') || /\/\.?(\w*data|db|databases?|storage|store|state|instance)$|^\/var\/lib\/./.test(folder);
  const line = `\`- ${service}-data:${isOwnFolder ? folder : '/data'}\``;
  const scratch = paths.map((path) => JSON.stringify(path.replace(/\/$/, ''))).join(', ');
  const fix = isOwnFolder
    ? `Add ${line} to its volumes`
    : `Have it keep the database in /data, add ${line} to its volumes`;
  return (
    `${service} keeps a database in ${paths.join(', ')}, outside its volumes, and loses it whenever its container stops. ` +
    `${fix}, and \`${service}-data:\` to the file's. If it is only a cache, add \`x-shoal: {scratch: [${scratch}]}\` instead.`
  );
}
