// Gives an earlier release today's stored values, so that a rollback doesn't bring a replaced key back. There is no
// compose file for that release, so this fills in the texts that its record has kept.

import { canonicalText, sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { passwordAnnotation } from '../../../../cluster/objects/network/site.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { kinds } from '../live/installed.ts';
import { literal } from '../translate/hidden-values.ts';
import { hashOf, selectorOf } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { containersPath, volumesPath } from '../translate/deployed.ts';
import { contentOf, inputsKey, inputsOf, secretNamed } from '../translate/inputs.ts';
import type { Inputs } from '../translate/inputs.ts';
import { interpolate, namesIn, valueIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import type { Unit } from '../translate/workload.ts';

export interface Renewal {
  /** Each has the Secrets that it needs anew. */
  readonly units: readonly Unit[];
  /** The stored variables whose values differ from the release's. */
  readonly renewed: readonly string[];
  /** Those that differ too, but keep the release's value, because an image, a domain or a port depends on them. */
  readonly pinned: readonly string[];
  /** The services without a record, for which only a variable of the same name could be renewed. */
  readonly unrecorded: readonly string[];
}

/** One container of a release, and the values that it is to get. */
interface Subject {
  readonly unit: Unit;
  readonly container: unknown;
  readonly installed: readonly KubeObject[];
  readonly inputs: Inputs;
  readonly values: Values;
  /** The stored variables that may replace the release's. */
  readonly fresh: Values;
}

/** One-offs stay as they are, because a rollback doesn't run them. */
export function withStoredValues(units: readonly Unit[], stored: Values, installed: readonly KubeObject[]): Renewal {
  const renewed = new Set<string>();
  const pinned = new Set<string>();
  const unrecorded = new Set<string>();
  function renew(unit: Unit, container: unknown): Unit {
    const service = textAt(container, 'name');
    const recorded = inputsOf(units, service, installed);
    const environment = contentOf(secretNamed(installed, envSecretOf(container)));
    if (recorded === undefined && Object.keys(environment).length > 0) unrecorded.add(service);
    const inputs = recorded ?? { environment: {}, files: {}, values: {}, fromFiles: Object.keys(environment) };
    const texts = [inputs.environment, inputs.files, inputs.words ?? [], [inputs.password ?? '']].flatMap(
      Object.values,
    );
    const used = texts.flatMap(namesIn);
    const differing = Object.entries(stored).filter(
      ([name, value]) =>
        (used.includes(name) && valueIn(inputs.values, name) !== value) ||
        (inputs.fromFiles.includes(name) && valueIn(environment, name) !== value),
    );
    for (const [name] of differing) (inputs.pinned?.includes(name) ? pinned : renewed).add(name);
    const fresh = Object.fromEntries(differing.filter(([name]) => inputs.pinned?.includes(name) !== true));
    if (Object.keys(fresh).length === 0) return unit;
    return renewContainer({ unit, container, installed, inputs, fresh, values: { ...inputs.values, ...fresh } });
  }
  const result = units.map((unit) =>
    unit.workload.kind === 'Job' ? unit : listAt(unit.workload, containersPath).reduce(renew, unit),
  );
  return { units: result, renewed: [...renewed].sort(), pinned: [...pinned].sort(), unrecorded: [...unrecorded] };
}

const envSecretOf = (container: unknown): string => textAt(listAt(container, 'envFrom')[0], 'secretRef.name');

function renewContainer(subject: Subject): Unit {
  const { unit, container, inputs, values, fresh } = subject;
  const service = textAt(container, 'name');
  const stored = [...new Set([...(inputs.stored ?? []), ...Object.keys(fresh)])].sort();
  const record = { stringData: { [inputsKey]: canonicalText({ ...inputs, values, stored }) } };
  const contents = [
    environmentOf(subject),
    filesOf(subject),
    passwordOf(subject),
    [unit.inputs?.[service] ?? '', record] as const,
  ];
  const replacements = new Map<string, string>();
  const secrets = [...unit.secrets];
  for (const [oldName, content] of contents) {
    if (oldName === '' || content === null) continue;
    const name = oldName.replace(/[^-]*$/, hashOf(content));
    const metadata = { name, namespace: unit.workload.metadata.namespace, labels: selectorOf(service) };
    secrets.push({ ...kinds.secret, metadata, immutable: true, ...content } as Manifest);
    replacements.set(oldName, name);
  }
  // Secrets are named after their content, so no other text equals such a name.
  const text = JSON.stringify({ ...unit, secrets: [] }, (key, value: unknown) => {
    if ((key === 'command' || key === 'args') && Array.isArray(value)) return refilledWords(subject, value);
    return typeof value === 'string' ? (replacements.get(value) ?? value) : value;
  });
  return { ...(JSON.parse(text) as Unit), secrets };
}

/** The words of a command or health check, for the values that they show openly. */
function refilledWords({ inputs, values }: Subject, words: readonly string[]): string[] {
  const templates = (inputs.words ?? []).flatMap((text) => [...new Set([text, ...shellWordsOf(text)])]);
  return words.map((word) => {
    const sources = templates.filter((each) => literal(interpolate(each, inputs.values)) === word);
    const [renewed, other] = new Set(sources.map((each) => literal(interpolate(each, values))));
    // A word may equal a variable's value by chance.
    const isCertain = other === undefined && words.filter((each) => each === word).length <= sources.length;
    return isCertain ? (renewed ?? word) : word;
  });
}

/** The words with variables of a command that the file gives as one string, which Compose splits as a shell would. */
function shellWordsOf(text: string): string[] {
  const words = text.match(/(?:\$\{[^}]*\}|"[^"]*"|'[^']*'|\S)+/g) ?? [];
  return words
    .map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'))
    .filter((word) => namesIn(word).length > 0);
}

/** A Secret's name, and its new content. Null if it stays. */
type Change = readonly [name: string, content: object | null];

/** Keeps a text that the template doesn't explain, such as one from an included file with variables of its own. */
const refilled = ({ inputs, values }: Subject, template: string | undefined, old: string): string =>
  template !== undefined && interpolate(template, inputs.values) === old ? interpolate(template, values) : old;

function environmentOf(subject: Subject): Change {
  const { container, installed, inputs, fresh, values } = subject;
  const name = envSecretOf(container);
  const old = contentOf(secretNamed(installed, name));
  const stringData: Record<string, string> = { ...old };
  for (const [key, template] of Object.entries(inputs.environment)) {
    const value = valueIn(old, key);
    if (value !== undefined) stringData[key] = refilled(subject, template, value);
    else if (valueIn(fresh, key) !== undefined) stringData[key] = interpolate(template, values);
  }
  for (const [key, value] of Object.entries(fresh)) if (inputs.fromFiles.includes(key)) stringData[key] = value;
  return [name, sameContent(old, stringData) ? null : { stringData }];
}

function filesOf(subject: Subject): Change {
  const { unit, container, installed, inputs } = subject;
  const mounts = listAt(container, 'volumeMounts').filter((mount) => textAt(mount, 'name').endsWith('files'));
  const volume = listAt(unit.workload, volumesPath).find((each) => textAt(each, 'name') === textAt(mounts[0], 'name'));
  const name = textAt(volume, 'secret.secretName');
  const secret = secretNamed(installed, name);
  const old = fieldsOf(at(secret, 'data'));
  const data = { ...old };
  for (const mount of mounts) {
    const item = listAt(volume, 'secret.items').find((each) => textAt(each, 'path') === textAt(mount, 'subPath'));
    const key = textAt(item, 'key');
    const template = valueIn(inputs.files, textAt(mount, 'mountPath'));
    if (item === undefined || template === undefined) continue;
    data[key] = Buffer.from(refilled(subject, template, contentOf(secret)[key] ?? '')).toString('base64');
  }
  return [name, sameContent(old, data) ? null : { data }];
}

/** A rollback doesn't add or remove a site's password in this way. It only gives it today's value. */
function passwordOf(subject: Subject): Change {
  const [name = ''] = subject.unit.network.flatMap(({ metadata }) => metadata.annotations?.[passwordAnnotation] ?? []);
  const secret = secretNamed(subject.installed, name);
  const old = contentOf(secret);
  const login = `${old['username']}:${old['password']}`;
  const [username, password] = refilled(subject, subject.inputs.password, login).split(/:(.*)/s);
  if (secret === undefined || !password || `${username}:${password}` === login) return [name, null];
  return [name, { type: at(secret, 'type'), stringData: { username, password } }];
}
