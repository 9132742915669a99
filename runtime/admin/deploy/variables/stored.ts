// A project's stored variables. They live in a Secret apart from its releases, so no rollback, restore or `down -v` changes them.

import { limits } from '../../../../cluster/limits.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import { kinds } from '../live/installed.ts';
import { manager } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { contentOf, secretNamed } from '../translate/inputs.ts';
import { isVariableName } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import { importsIn } from './imported-files.ts';
import type { ImportedFile } from './imported-files.ts';

export const storedSecretName = `${manager}.variables`;
const recordIn = (namespace: string): Manifest => ({
  ...kinds.secret,
  metadata: { name: storedSecretName, namespace },
});

export const isStoredRecord = ({ apiVersion, kind, metadata }: KubeObject): boolean =>
  apiVersion === 'v1' && kind === 'Secret' && metadata.name === storedSecretName;

export interface Stored {
  /** Null if the project has never had any. */
  readonly values: Values | null;
  readonly imports: readonly ImportedFile[];
}

export async function readStored(client: Client, namespace: string): Promise<Stored> {
  const secret = await client.get<KubeObject>(recordIn(namespace));
  return { values: storedIn(secret === null ? [] : [secret]), imports: importsIn(secret) };
}

/** A user who may not read Secrets can't deploy, but can still look at the project. */
export const readStoredIfAllowed = (client: Client, namespace: string): Promise<Stored> =>
  readStored(client, namespace).catch((error: unknown) => {
    if (error instanceof ApiError && error.code === 403) return { values: null, imports: [] };
    throw error;
  });

/** Ignores what `env set` would refuse, because anyone who may deploy can edit the Secret with kubectl. */
export function storedIn(installed: readonly KubeObject[]): Values | null {
  const secret = secretNamed(installed, storedSecretName);
  if (secret === undefined) return null;
  const entries = Object.entries(contentOf(secret));
  return Object.fromEntries(entries.filter(([name, value]) => whyNotStorable(name, value) === null));
}

/** Changes the stored variables, where null removes one. `client` must hold the project's lock. */
export async function changeStored(
  client: Client,
  namespace: string,
  changes: Readonly<Record<string, string | null>>,
): Promise<void> {
  const record = recordIn(namespace);
  if ((await client.get(record)) === null) await client.apply(record);
  const data = Object.entries(changes).map(([name, value]) => [
    name,
    value === null ? null : Buffer.from(value).toString('base64'),
  ]);
  await client.patch(record, { data: Object.fromEntries(data) });
}

/** What a Secret holds. The names count too, so that the request and the Secret's own record of its fields stay small. */
export const storedBytesMax = limits.configDataBytesMax;

/** Throws if a project with these variables and imports couldn't store them. */
export function requireRoom(values: Values, imports: readonly ImportedFile[]): void {
  const texts = [...Object.entries(values).flat(), JSON.stringify(imports)];
  const bytes = texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
  if (bytes > storedBytesMax) throw new Error(tooLargeText(`the variables would take ${Math.ceil(bytes / 1024)} KiB`));
}

export const tooLargeText = (reason: string): string =>
  `nothing was stored, because ${reason}, and a project can store ${storedBytesMax / 1024} KiB. Mount large data as a file instead`;

/** Compose acts on some of these even in an env file, and older versions pass a file's variables on to Git and ssh. */
const programSettings = [
  /^(COMPOSE|DOCKER|BUILDX|BUILDKIT|LD|DYLD|XDG)_/i,
  /^(PATH|HOME|PWD|USERPROFILE|TMPDIR|BASH_ENV|GODEBUG|SSL_CERT_(FILE|DIR)|(HTTPS?|ALL|NO)_PROXY)$/i,
  /^(GIT_(SSH|SSL|CONFIG|EXEC|ASKPASS|PROXY|DIR|TEMPLATE|TRACE|ALLOW)|SSH_(ASKPASS|AUTH_SOCK))/i,
];

export const selectsSources = (name: string): boolean => name === 'COMPOSE_FILE' || name === 'COMPOSE_PROFILES';

export function whyNotStorable(name: string, value: string): string | null {
  if (!isVariableName(name)) return 'a name has only letters, digits and _, and starts with no digit';
  if (selectsSources(name))
    return 'it tells Compose what to deploy; give every deployer, such as a CI job, the same setting';
  if (programSettings.some((pattern) => pattern.test(name)))
    return "it would configure programs on each deployer's computer; if a service needs it, store it under another name";
  return value.includes('\0') ? "a value can't contain a NUL character" : null;
}
