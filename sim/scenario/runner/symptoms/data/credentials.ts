// Finds changed credentials that stored data depends on: those that a program saves only when it initializes an empty
// volume, and encryption keys.

import { listAt, textAt } from '../../../../../cluster/objects/fields.ts';
import { variablesOf } from '../../../file/surroundings/settings.ts';
import { isDatabase } from './files.ts';
import type { Loss, Reader } from './files.ts';

const firstStartKey = /(ADMIN|ROOT|INITIAL|INITDB)\w*_PASS(WORD)?$|ENCRYPTION|(SECRET|MASTER|APP)_KEY(_BASE)?$/;
const databaseKey = /_(PASS|PASSWORD|USER|USERNAME|DB|DATABASE|AUTH|COOKIE)$/;

export function credentialLosses(before: Reader, after: Reader): Loss[] {
  const old = valuesOf(before);
  return [...valuesOf(after)].flatMap(([name, { value, isSecret }]): Loss[] => {
    const isStored = firstStartKey.test(name) || (isDatabase(after) && databaseKey.test(name));
    const previous = old.get(name);
    // Skip a variable that moved into or out of a Secret. Only a digest of a Secret's value is known, so the two values
    // can't be compared.
    if (!isStored || previous?.isSecret !== isSecret || previous.value === value) return [];
    const origin = isSecret ? ' from its Secret' : '';
    const text = `gets another ${name}${origin}, but such a value is read only while the volume is empty, so the data keeps the old one`;
    return [{ kind: 'credential-changed', text, inDoubt: true, field: 'env', detail: name }];
  });
}

/** The container's environment variables, by name. `X_FILE` counts as `X`, with the content of the file that it names. */
function valuesOf(reader: Reader): Map<string, { value: string; isSecret: boolean }> {
  const { container, dataOf } = reader;
  const values = new Map<string, { value: string; isSecret: boolean }>();
  for (const { name, value } of variablesOf(container, 'ConfigMap', dataOf)) {
    const content = name.endsWith('_FILE') ? secretFileAt(reader, value) : undefined;
    if (content === undefined) values.set(name, { value, isSecret: false });
    else values.set(name.replace(/_FILE$/, ''), { value: content, isSecret: true });
  }
  for (const { name, value } of variablesOf(container, 'Secret', dataOf)) values.set(name, { value, isSecret: true });
  return values;
}

function secretFileAt({ spec, mounts, dataOf }: Reader, path: string): string | undefined {
  const mount = mounts.find((each) => path === each.path || path.startsWith(`${each.path}/`));
  if (mount === undefined) return undefined;
  const file = `${mount.folder}/${path.slice(mount.path.length)}`.replace(/^\/+|\/+$/g, '');
  const volume = spec.volumes?.find(({ name }) => name === mount.volume);
  for (const source of [volume, ...listAt(volume, 'projected.sources')]) {
    const item = listAt(source, 'secret.items').find((each) => textAt(each, 'path') === file);
    const data = dataOf('Secret', textAt(source, 'secret.secretName') || textAt(source, 'secret.name'));
    const value = data[textAt(item, 'key') || file];
    if (typeof value === 'string') return value;
  }
  return undefined;
}
