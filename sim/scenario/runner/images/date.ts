// Finds a date at which a project's own certificates are valid. It never looks at the real clock, so runs repeat.

import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { at, fieldsOf, textAt } from '../../../../cluster/objects/fields.ts';
import { worldEpochMs } from '../../../world/ports/clock.ts';
import type { Scenario } from '../../file/load.ts';
import { templateOf } from '../../file/surroundings/objects.ts';
import { allManifests } from './used-images.ts';

interface Validity {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** A fault may set a clock back a little. */
const marginMs = 3_600_000;
/** Of each folder. Those nearest to its top are read first. */
const entriesMax = 10_000;
const fileBytesMax = 2 ** 20;
const certificateFile = /\.(pem|crt|cer|cert|der)$/i;
/** They hold other people's files. */
const foreignFolder = /^(\.git|node_modules|vendor|site-packages)$/;
const pemBlock = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** The first date, from the default on, at which most of them are valid. So one that is meant to be invalid rarely moves it. */
export function dateForCertificates(scenario: Scenario): number {
  const contents = [...inObjects(scenario), ...[...new Set(pathsOf(scenario))].flatMap((path) => [...inFiles(path)])];
  const validities = contents.flatMap(validitiesIn);
  const validAt = (ms: number): number =>
    validities.filter(({ fromMs, untilMs }) => fromMs <= ms && ms < untilMs).length;
  const later = validities
    .filter(({ fromMs }) => fromMs > worldEpochMs)
    .map(({ fromMs, untilMs }) => fromMs + Math.min(marginMs, Math.floor((untilMs - fromMs) / 2_000) * 1000))
    .sort((a, b) => a - b);
  return later.reduce((best, ms) => (validAt(ms) > validAt(best) ? ms : best), worldEpochMs);
}

export const dateText = (ms: number): string =>
  new Date(ms).toISOString().replace('.000Z', 'Z').replace('T00:00:00Z', '');

/** A report names any date but the default, which the user may not have chosen. */
export const dateNotes = ({ dateMs = worldEpochMs }: Scenario): string[] =>
  dateMs === worldEpochMs ? [] : [`the simulated date is ${dateText(dateMs)}`];

function* inObjects(scenario: Scenario): Generator<Buffer> {
  for (const { object } of allManifests(scenario)) {
    if (object.kind !== 'Secret' && object.kind !== 'ConfigMap') continue;
    for (const field of ['data', 'stringData', 'binaryData']) {
      const isEncoded = field === (object.kind === 'Secret' ? 'data' : 'binaryData');
      for (const value of Object.values(fieldsOf(at(object, field))))
        yield Buffer.from(String(value), isEncoded ? 'base64' : 'utf8');
    }
  }
}

/** The project's folder stands for what its images were built from. */
function* pathsOf(scenario: Scenario): Generator<string> {
  const { project, images, baseDir, containerFiles } = scenario;
  if (project !== undefined) yield project.folder;
  for (const { executable } of images) {
    if (executable?.includes('/')) yield dirname(resolve(baseDir, executable));
    else if (executable !== undefined && statOf(resolve(baseDir, executable))) yield resolve(baseDir);
  }
  if (containerFiles !== 'docker') return;
  for (const { object } of allManifests(scenario)) {
    const mounted = (templateOf(object)?.spec.volumes ?? []).map((volume) => textAt(volume, 'hostPath.path'));
    // The computer's own store of authorities differs from one computer to the next.
    yield* mounted.filter((path) => path !== '' && !/^\/(etc|usr|proc|sys|dev)?(\/|$)/.test(path));
  }
}

/** What can't be read has no certificate that a program could use. */
function* inFiles(top: string): Generator<Buffer> {
  const paths = [top];
  for (const path of paths) {
    const stats = statOf(path);
    try {
      if (stats?.isFile() && stats.size <= fileBytesMax) yield readFileSync(path);
      if (!stats?.isDirectory()) continue;
      const entries = readdirSync(path, { withFileTypes: true })
        .filter((entry) => (entry.isDirectory() ? !foreignFolder.test(entry.name) : certificateFile.test(entry.name)))
        .map(({ name }) => join(path, name));
      paths.push(...entries.sort().slice(0, entriesMax - paths.length));
    } catch {
      continue;
    }
  }
}

function statOf(path: string): ReturnType<typeof statSync> {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

function validitiesIn(content: Buffer): Validity[] {
  return (content.toString('latin1').match(pemBlock) ?? [content]).flatMap((encoded) => {
    try {
      const { validFromDate, validToDate } = new X509Certificate(encoded);
      return { fromMs: validFromDate.getTime(), untilMs: validToDate.getTime() };
    } catch {
      // It is a key, or no certificate at all.
      return [];
    }
  });
}
