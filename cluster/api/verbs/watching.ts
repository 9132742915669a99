// watch: what changes, as it changes, in the form the client asked for.
//
// What always holds: a watch from revision R shows every change after R that concerns it, in order; an object
// that stops matching the selectors is shown as DELETED, one that starts to as ADDED.
// Source: Kubernetes API Concepts, "Efficient detection of changes", "Streaming lists", "Watch bookmarks".

import { revision as asRevision } from '../../ids.ts';
import { limits } from '../../limits.ts';
import { list } from '../../state/query.ts';
import type { Change } from '../../state/types.ts';
import { apiVersionOf, columnsText, objectText, tableText } from '../output/output.ts';
import { flag, wholeNumber } from '../model/query.ts';
import type { Query } from '../model/query.ts';
import { followNodeLeases, withNodeLeases } from './nodelease.ts';
import { invalidListOption, onlyField, onlyOf, prefixOf, shownBy } from './read.ts';
import type { Filter } from './read.ts';
import type { ApiResult, Slices, WatchRequest } from '../../protocol/request.ts';
import type { Resource } from '../model/resource.ts';
import { isProblem, notAcceptable } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { viewOf } from '../output/storage.ts';
import type { KubeObject } from '../../objects/types.ts';
import type { Form, Writing } from '../model/writing.ts';

/** `lasts`: the state holds this very object. */
type Line = (type: string, object: KubeObject, nowWallMs: number, lasts?: boolean) => string;

const selectors = ['labelSelector', 'fieldSelector'] as const;

export function watchObjects(writing: Writing): ApiResult | Problem {
  const { route, state, query, form, context } = writing;
  const { resource, resourceName, namespace, name } = route;
  const selected = shownBy(writing);
  if (isProblem(selected)) return selected;
  const wanted = wholeNumber(query, 'resourceVersion'), seconds = wholeNumber(query, 'timeoutSeconds');
  if (isProblem(wanted)) return wanted;
  if (isProblem(seconds)) return seconds;
  if (form.encoding === 'yaml') return notAcceptable('application/json');
  const start = startOf(query, wanted);
  if (isProblem(start)) return start;
  const filter: Filter = name === '' ? selected
    : (object) => object.metadata.name === name && selected(object);
  const line: Line = (type, object, nowWallMs, lasts = true) => {
    const shown = viewOf(resource, object);
    const text = form.as === 'Table' ? tableText(shown, resource, form, nowWallMs, 'null')
      : objectText(shown, resource, form, nowWallMs, lasts && shown === object);
    return `{"type":"${type}","object":${text}}\n`;
  };
  const bookmarks = flag(query, 'allowWatchBookmarks');
  const mark = start === 'marked' && bookmarks ? bookmarkLine(resource, state.revision, form, true) : '';
  const objects = start === 'changes' ? null : withNodeLeases(writing, list(state, resourceName, namespace));
  const opening = form.as === 'Table' ? addingColumns(resource) : null;
  const slices = objects === null ? null : existing(objects, filter, line, context.nowWallMs, mark);
  const initial = slices === null || opening === null ? slices : opened(slices, opening);
  const opensLater = opening !== null && objects?.some(filter) !== true;
  const from = start === 'changes' ? asRevision(wanted ?? state.revision) : state.revision;
  const leaseEvents = followNodeLeases(writing);
  const leaseLines = (at: number): string => (leaseEvents?.(at) ?? []).filter(({ object }) => filter(object))
    .map(({ type, object }) => line(type, object, context.nowWallMs, false)).join('');
  const timeoutMs = seconds === null || seconds === 0 ? limits.watchTimeoutMsMin : seconds * 1000;
  return {
    type: 'watch',
    watch: {
      headers: { 'content-type': 'application/json', 'cache-control': 'no-cache, private' },
      from, initial, prefix: prefixOf(route), of: resource, ...opensLater ? { opening } : {},
      only: name === '' ? onlyOf(query, resource) : onlyField('metadata.name', name, resource),
      same: JSON.stringify(
        [namespace, name, form.as, form.include, ...selectors.map((one) => query.get(one)),
          writing.shows && writing.request.user?.name]),
      timeoutMs: Math.min(timeoutMs, limits.watchTimeoutMsMax),
      encode: (change, nowWallMs = context.nowWallMs) => encode(change, filter, line, nowWallMs),
      // A client that knows a newer revision than this peer must not be sent back.
      bookmark: (at) =>
        leaseLines(Math.max(at, from)) + (bookmarks ? bookmarkLine(resource, Math.max(at, from), form, false) : ''),
    },
  };
}

type Opening = NonNullable<WatchRequest['opening']>;

/** Only a watch's first Table has the columns. They precede the row, so no text of a user's can be taken for them. */
function addingColumns(resource: Resource): Opening {
  const absent = '"columnDefinitions":null';
  return (lines) =>
    lines.includes(absent) ? lines.replace(absent, () => `"columnDefinitions":${columnsText(resource)}`) : null;
}

function* opened(slices: Slices, opening: Opening): Slices {
  let isOpen = false;
  for (const slice of slices) {
    const first: string | null = isOpen ? null : opening(slice);
    isOpen ||= first !== null;
    yield first ?? slice;
  }
}

/** The objects that exist, in slices, then the `mark` behind them. */
function* existing(
  objects: readonly KubeObject[], filter: Filter, line: Line, nowWallMs: number, mark: string,
): Slices {
  let text = '', looks = 0;
  for (const object of objects) {
    if (filter(object)) text += line('ADDED', object, nowWallMs);
    looks += 1;
    if (looks < limits.sliceObjectsMax && text.length < limits.sliceCharsMax) continue;
    yield text;
    text = '';
    looks = 0;
  }
  yield text + mark;
}

/** What comes first: changes alone, or the objects that exist, `marked` with a bookmark behind them. */
function startOf(query: Query, wanted: number | null): 'changes' | 'objects' | 'marked' | Problem {
  const match = query.get('resourceVersionMatch') ?? '';
  if (!query.has('sendInitialEvents')) {
    if (match !== '') {
      return invalidListOption('resourceVersionMatch',
        'Forbidden: resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided');
    }
    return wanted === null || wanted === 0 ? 'objects' : 'changes';
  }
  if (match !== 'NotOlderThan') {
    return invalidListOption('resourceVersionMatch',
      'Forbidden: sendInitialEvents requires setting resourceVersionMatch to NotOlderThan');
  }
  return flag(query, 'sendInitialEvents') ? 'marked' : 'changes';
}

function encode(change: Change, filter: Filter, line: Line, nowWallMs: number): string {
  const { type, object, previous, revision } = change;
  const before = previous !== null && filter(previous);
  if (type !== 'DELETED' && filter(object)) return line(before ? 'MODIFIED' : 'ADDED', object, nowWallMs);
  if (!before) return '';
  if (type === 'DELETED') return line('DELETED', object, nowWallMs, false);
  // It left the selection: shown as it last matched, at the revision at which it left.
  const metadata = { ...previous.metadata, resourceVersion: String(revision) };
  return line('DELETED', { ...previous, metadata }, nowWallMs, false);
}

function bookmarkLine(resource: Resource, at: number, form: Form, end: boolean): string {
  const metadata = {
    resourceVersion: String(at),
    ...form.as === 'Table' ? {} : { creationTimestamp: null },
    ...end ? { annotations: { 'k8s.io/initial-events-end': 'true' } } : {},
  };
  const rows = form.as === 'Table' && end ? { rows: [markRow(resource, form, metadata)] } : {};
  return `${JSON.stringify({ type: 'BOOKMARK', object: { ...bookmarkKind(resource, form), ...rows, metadata } })}\n`;
}

/** A Table's own metadata has no annotations in Go's types, so clients look for the mark in a row's object. */
function markRow(resource: Resource, form: Form, metadata: object): object {
  const cells = resource.columns.map(() => null);
  if (form.include === 'None') return { cells };
  const as = form.include === 'Object' ? 'object' : 'PartialObjectMetadata';
  return { cells, object: { ...bookmarkKind(resource, { ...form, as }), metadata } };
}

function bookmarkKind(resource: Resource, { as }: Form): object {
  switch (as) {
    case 'object': return { kind: resource.kind, apiVersion: apiVersionOf(resource) };
    case 'Table': return { kind: 'Table', apiVersion: 'meta.k8s.io/v1', columnDefinitions: [], rows: [] };
    case 'PartialObjectMetadata': return { kind: as, apiVersion: 'meta.k8s.io/v1' };
  }
}
