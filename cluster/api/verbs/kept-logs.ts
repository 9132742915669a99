// The routes of protocol/kept-logs.ts.

import { nodeName, objectKey } from '../../ids.ts';
import { keptPrefix } from '../../protocol/kept-logs.ts';
import type { ProjectHistory } from '../../protocol/kept-logs.ts';
import type { ApiResult, LogsRequest } from '../../protocol/request.ts';
import { badRequest, notFound } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { namespaceUidOf, projectRunsOf, servicePodsIn } from '../../state/projects/project-runs.ts';
import { flag } from '../model/query.ts';
import type { Writing } from '../model/writing.ts';
import { plainJson, respond } from '../output/output.ts';

export function keptLogs(
  { route, state, query }: Writing,
  amount: Pick<LogsRequest, 'tailLines' | 'sinceSeconds' | 'sinceMs' | 'limitBytes'>,
): ApiResult | Problem {
  const uid = namespaceUidOf(state, route.namespace);
  if (uid === undefined) return notFound(route.resource, route.name);
  const node = query.get('node'),
    run = query.get('run') ?? '';
  if (node === undefined) {
    const { nodes = [], ends = [] } = projectRunsOf(state, route.namespace) ?? {};
    const current = servicePodsIn(state, route.namespace).flatMap(({ spec }) => spec.nodeName || []);
    const history: ProjectHistory = { nodes: [...new Set([...nodes.map(({ name }) => name), ...current])], ends };
    return { type: 'response', response: respond(200, JSON.stringify(history), plainJson) };
  }
  if (!/^[a-z0-9.-]{1,253}$/.test(node) || !/^[0-9a-f]{0,64}$/.test(run))
    return badRequest("expected a node's name, and the id of one of its runs");
  const target = { pod: objectKey(route.resourceName, route.namespace, route.name), podUid: uid, node: nodeName(node) };
  const options = { follow: flag(query, 'follow'), previous: false, timestamps: true, ...amount };
  return { type: 'logs', logs: { ...target, container: `${keptPrefix}${uid}/${run}`, ...options } };
}
