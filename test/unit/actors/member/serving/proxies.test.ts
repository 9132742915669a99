// Requests that are passed on to the servers of aggregated APIs: who is asked next where an endpoint is not
// reached, what holds up whom, and what neither side may tell the other.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Core } from '../../../../../actors/core/core.ts';
import { createProxies } from '../../../../../actors/member/serving/proxies.ts';
import type { Proxies } from '../../../../../actors/member/serving/proxies.ts';
import { proxied } from '../../../../../cluster/api/aggregation/proxy.ts';
import { apiServices, registrationGroup } from '../../../../../cluster/api/resources/apiservices.ts';
import { newborn, resources } from '../../../../../cluster/objects/objects.ts';
import type { ApiRequest, ProxyRequest } from '../../../../../cluster/protocol/request.ts';
import type { KubeObject } from '../../../../../cluster/objects/types.ts';
import { requestId } from '../../../../../cluster/ids.ts';
import { limits } from '../../../../../cluster/limits.ts';
import type { OutboundFailure, OutboundRequest } from '../../../../../cluster/ports.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { createApiWorld } from '../../../cluster/api/api-world.ts';

const id = requestId('r');

interface World { readonly proxies: Proxies; readonly sent: OutboundRequest[]; readonly told: string[] }

function createWorld(hosts: readonly string[], watches = false): World {
  const sent: OutboundRequest[] = [], told: string[] = [];
  const tell = (text: string): void => void told.push(text);
  const core = {
    incarnation: 1, random: createRandom(7), ports: {
      outbound: {
        stream: (name: string, request: OutboundRequest, credit: number) => {
          sent.push(request);
          tell(`${name} asks ${request.address.host}, ${credit} bytes`);
        },
        grant: (name: string, bytes: number) => tell(`${name} may tell ${bytes} more`),
        cancel: (name: string) => tell(`${name} is over`),
      },
      clients: {
        open: (_: string, status: number, headers: object) => tell(`${status} ${JSON.stringify(headers)}`),
        chunk: (_: string, data: Uint8Array) => tell(new TextDecoder().decode(data)),
        end: () => tell('end'), breakOff: () => tell('broken off'),
      },
    },
  } as unknown as Core;
  const proxies = createProxies(core, {
    began: () => tell('it watches'), ended: (_, status) => tell(`ended with ${status}`),
  });
  const request: ProxyRequest['request'] = {
    method: 'GET', path: '/', headers: {}, body: null, serverName: 's', authority: 's', caBundle: null,
    timeoutMs: 1,
  };
  proxies.open(id, { addresses: hosts.map((host) => ({ host, port: 1 })), request, watches }, { own: 'yes' },
    ({ status, body }) => tell(`answered ${status} ${body.trim()}`));
  return { proxies, sent, told };
}

const failure = (reason: OutboundFailure['reason']): OutboundFailure =>
  ({ reason, address: { host: 'a', port: 1 }, detail: '' });
const end = (name: string, reason: OutboundFailure['reason'] | null) =>
  ({ type: 'outbound-end', id: name, failure: reason === null ? null : failure(reason) }) as const;
const head = (status: number, headers = {}) =>
  ({ type: 'outbound-head', id: 'proxy/1-1', status, headers }) as const;
const asked = `proxy/1-1 asks a, ${limits.proxiedWindowBytes} bytes`;

test('an answer comes as it is made, and its client grants what it takes', () => {
  const { proxies, told } = createWorld(['a'], true);
  proxies.event(head(200, { 'content-type': 'text/plain', connection: 'x-private', 'x-private': '1',
    'transfer-encoding': 'chunked' }));
  proxies.event({ type: 'outbound-chunk', id: 'proxy/1-1', data: new TextEncoder().encode('part') });
  proxies.drained(id, 4);
  proxies.event(end('proxy/1-1', null));
  proxies.drained(id, 4);
  assert.equal(told, [asked, '200 {"content-type":"text/plain","own":"yes"}', 'it watches', 'part',
    'proxy/1-1 may tell 4 more', 'end', 'ended with 200']);
  assert.is(proxies.count(), 0);
});

test('who is not reached is left for the next endpoint; who may have read the request is not', () => {
  const { proxies, told, sent } = createWorld(['a', 'b', 'c']);
  proxies.event(end('proxy/1-1', 'refused'));
  proxies.event(end('proxy/1-2', 'unreachable'));
  proxies.event(end('proxy/1-3', 'refused'));
  assert.equal(sent.map(({ address }) => address.host).toSorted(), ['a', 'b', 'c']);
  assert.is(told.at(-1),
    'answered 503 error trying to reach service: dial tcp a:1: connect: connection refused');
  const other = createWorld(['a', 'b']);
  other.proxies.event(end('proxy/1-1', 'broken'));
  assert.is(other.sent.length, 1);
  assert.is(other.told.at(-1), 'answered 503 error trying to reach service: EOF');
});

test('what breaks off is broken off, and no server sends a client elsewhere', () => {
  const first = createWorld(['a']);
  first.proxies.event(head(200));
  first.proxies.event(end('proxy/1-1', 'broken'));
  assert.equal(first.told.slice(-2), ['broken off', 'ended with 200']);
  const second = createWorld(['a']);
  second.proxies.event(head(302, { location: 'https://elsewhere' }));
  assert.equal(second.told.slice(-2), ['proxy/1-1 is over',
    'answered 502 the backend attempted to redirect this request, which is not permitted']);
  const third = createWorld(['a']);
  third.proxies.event(head(999));
  assert.equal(third.told.slice(-2), ['proxy/1-1 is over',
    'answered 502 the backend answered with 999, which is not a valid response status']);
});

test('whoever goes away ends the call, and hears nothing more', () => {
  const { proxies, told } = createWorld(['a']);
  proxies.close(id);
  proxies.event(head(200));
  assert.equal(told, [asked, 'proxy/1-1 is over']);
});

test('nobody but the peer says who asks, in whatever spelling; credentials stay here', () => {
  const world = createApiWorld(), birth = { uid: 'u', nowWallMs: 0 };
  const create = (resource: typeof apiServices, key: string, object: object): void => {
    const born = newborn(object as KubeObject, birth);
    world.write([{ op: 'create', key: `${resource}/${key}` as never, object: born }]);
  };
  create(resources.namespaces, '/n', { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'n' } });
  create(resources.services, 'n/s', {
    apiVersion: 'v1', kind: 'Service', metadata: { name: 's', namespace: 'n' },
    spec: { type: 'ExternalName', externalName: 'example.com' },
  });
  create(apiServices, '/v1.example.com', {
    apiVersion: `${registrationGroup}/v1`, kind: 'APIService', metadata: { name: 'v1.example.com' },
    spec: { group: 'example.com', version: 'v1', service: { namespace: 'n', name: 's' } },
    status: { conditions: [{ type: 'Available', status: 'True' }] },
  });
  const request: ApiRequest = {
    id, method: 'GET', path: '/apis/example.com/v1/things', query: '', headers: {}, body: null,
    sourceIP: '10.0.0.9', received: {
      ':path': '/', host: 'peer', accept: 'text/plain', authorization: 'Bearer secret', 'if-match': '"1"',
      'x-remote-user': 'root', 'x_remote_group': 'system:masters', 'x-remote_extra-a': 'b',
      'impersonate-user': 'jane', connection: 'close, x-hop', 'x-hop': '1', 'x-forwarded-for': '10.0.0.8',
    },
    user: { name: 'jané', uid: '7', groups: ['dev', 'ops'], extra: { 'example.com/scope%': ['a', 'b'] } },
  };
  const found = proxied(request, new Map(), world.state());
  assert.ok(found !== null && 'type' in found && found.type === 'proxy');
  assert.equal((found as { proxy: ProxyRequest }).proxy.request.headers, {
    accept: 'text/plain', 'if-match': '"1"', 'x-forwarded-for': '10.0.0.8, 10.0.0.9',
    'x-remote-user': 'jan\u00c3\u00a9', 'x-remote-uid': '7', 'x-remote-group': ['dev', 'ops'],
    'x-remote-extra-example.com%2Fscope%25': ['a', 'b'],
  });
});

test.run();
