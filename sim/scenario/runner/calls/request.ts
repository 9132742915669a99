// Sends one HTTP request over a simulated connection of its own. Redirects are not followed.

import { unescape } from 'node:querystring';
import { unzipSync } from 'node:zlib';
import { parseRequest } from '../../../programs/kernel/http.ts';
import type { RequestTarget } from '../../file/calls/call.ts';
import { escapeForJson, escapeForUrl, escapeForXml, fill, fillJson, jsonIn } from '../../file/calls/placeholders.ts';
import type { Variables } from '../../file/calls/placeholders.ts';
import { answerWithin, failed } from './reach.ts';
import type { Answer, Failure, Reach } from './reach.ts';

export interface Sender {
  readonly variables: Variables;
  readonly cookies: ReadonlyMap<string, string>;
  readonly port: number;
}

interface Response {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
  /** `until closed`: nothing but the end of the connection tells where the body ends. */
  readonly extent: 'whole' | 'partial' | 'until closed';
}

const jsonType = 'application/json';
const formType = 'application/x-www-form-urlencoded';
const headBytesMax = 65_536;
const conflictStatuses = [409, 412];
export const tooManyRequests = 429;

export async function sendRequest(
  reach: Reach,
  target: RequestTarget,
  sender: Sender,
  timeoutMs: number,
): Promise<Answer> {
  const url = new URL(fill(target.url, sender.variables, escapeForUrl));
  const body = bodyOf(target, sender.variables);
  const headers = headersOf(target, url, body, sender);
  const [brokenHeader] = headers.find(([, value]) => /[\r\n\0]/.test(value)) ?? [];
  if (brokenHeader !== undefined) return failed('unexpected', `the header ${brokenHeader} would have a line break`);
  const addresses = reach.addressesOf(url.hostname);
  const ip = addresses[addresses.length > 1 ? reach.end.random.below(addresses.length) : 0];
  if (ip === undefined) return failed('unanswered', `${url.hostname} has no address`);
  const firstLine = `${target.method} ${url.pathname}${url.search} HTTP/1.1`;
  const request = [firstLine, ...headers.map(([name, value]) => `${name}: ${value}`), '', body.text].join('\r\n');
  const startMs = reach.nowMs();

  return answerWithin(reach, timeoutMs, (settle) => {
    let received = Buffer.alloc(0);
    function conclude(response: Response, isCut: boolean): void {
      const content = unpacked(response, reach.answerBytesMax);
      if (content === undefined) return settle(failed('unanswered', "the response can't be unpacked"));
      const text = content.toString('utf8', 0, reach.answerBytesMax);
      const failure = failureOf(target, response);
      const { status } = response;
      settle({
        text,
        status,
        headers: response.headers,
        server: socket.peer?.end.pod,
        isCut,
        ...(failure && { failure }),
      });
    }
    const socket = reach.kernel.connect(reach.end, { ip, port: Number(url.port || 80) }, sender.port, {
      connected(error) {
        if (error === null) socket.send(Buffer.from(request));
        else settle(failed('unanswered', `can't connect: ${error}`));
      },
      data(bytes) {
        socket.consumed(bytes.length);
        received = Buffer.concat([received, bytes]);
        const response = parseResponse(received, target.method);
        const isTooLong = received.length > reach.answerBytesMax;
        if (response?.extent !== 'whole' && !isTooLong) return;
        if (response === undefined) settle(failed('unanswered', 'no HTTP response'));
        else conclude(response, isTooLong);
      },
      ended(code) {
        const response = parseResponse(received, target.method);
        if (response === undefined) return settle(failed('unanswered', 'no HTTP response'));
        // A server that is killed closes its connections just like one that has finished.
        const isWhole = response.extent === 'until closed' && code === 'EOF' && !reach.hasStoppedSince(startMs);
        if (isWhole) conclude(response, false);
        else settle(failed('unanswered', 'the response broke off'));
      },
    });
    return () => socket.close();
  });
}

function bodyOf({ body, headers }: RequestTarget, variables: Variables): { text: string; type: string } {
  if (typeof body !== 'string') {
    if ('json' in body) return { text: JSON.stringify(fillJson(body.json, variables)), type: jsonType };
    const fields = fillJson(body.form, variables) as Record<string, string>;
    return { text: new URLSearchParams(fields).toString(), type: formType };
  }
  const asJson = fill(body, variables, escapeForJson);
  const type = headers['content-type'] ?? (jsonIn(asJson) === undefined ? formType : jsonType);
  if (/json/i.test(type)) return { text: asJson, type };
  if (/urlencoded/i.test(type)) return { text: fill(body, variables, escapeForUrl), type };
  return { text: fill(body, variables, /xml/i.test(type) ? escapeForXml : undefined), type };
}

function headersOf(
  target: RequestTarget,
  url: URL,
  body: ReturnType<typeof bodyOf>,
  { variables, cookies }: Sender,
): [string, string][] {
  const headers = new Map(Object.entries({ host: url.host, accept: '*/*', connection: 'close' }));
  if (target.method !== 'GET') headers.set('content-length', String(Buffer.byteLength(body.text)));
  if (body.text !== '') headers.set('content-type', body.type);
  if (url.username !== '') {
    const credentials = Buffer.from(unescape(`${url.username}:${url.password}`));
    headers.set('authorization', `Basic ${credentials.toString('base64')}`);
  }
  if (cookies.size > 0) headers.set('cookie', [...cookies].map(([name, value]) => `${name}=${value}`).join('; '));
  for (const [name, value] of Object.entries(target.headers)) headers.set(name, fill(value, variables));
  return [...headers];
}

/** Undefined until its head is there. A response frames its body as a request does, unless that lasts until the end. */
function parseResponse(received: Buffer, method: string): Response | undefined {
  // CGI scripts end their lines without a carriage return, and some servers pass that on.
  const [head] = /^.*?\n\r?\n/s.exec(received.toString('latin1', 0, headBytesMax)) ?? [];
  if (head === undefined) return undefined;
  const [firstLine = '', ...lines] = head.trimEnd().split(/\r?\n/);
  const status = Number(/^HTTP\/1\.[01] (\d{3})/.exec(firstLine)?.[1]);
  const rest = received.subarray(head.length);
  if (Number.isNaN(status)) return undefined;
  if (status < 200) return parseResponse(rest, method);
  const headers: Record<string, string> = Object.create(null);
  for (const line of lines) {
    const [name = '', value = ''] = line.split(/:(.*)/s);
    const key = name.toLowerCase();
    headers[key] = key in headers ? `${headers[key]}\n${value.trim()}` : value.trim();
  }
  const isFramed = method !== 'HEAD' && ('content-length' in headers || 'transfer-encoding' in headers);
  if (!isFramed) return { status, headers, body: rest, extent: 'until closed' };
  const asRequest = Buffer.from(['GET / HTTP/1.1', ...lines, '\r\n'].join('\r\n'), 'latin1');
  const parsed = parseRequest(Buffer.concat([asRequest, rest]));
  if (parsed === 'malformed') return { status, headers, body: rest, extent: 'until closed' };
  if (parsed === 'incomplete') return { status, headers, body: rest, extent: 'partial' };
  return { status, headers, body: parsed.body, extent: 'whole' };
}

/** Some servers compress without being asked. Undefined if that is damaged, or too large. */
function unpacked({ headers, body }: Response, bytesMax: number): Buffer | undefined {
  if (body.length === 0 || !/^(gzip|deflate)$/i.test(headers['content-encoding'] ?? '')) return body;
  try {
    return unzipSync(body, { maxOutputLength: bytesMax });
  } catch {
    return undefined;
  }
}

function failureOf({ success }: RequestTarget, { status, headers }: Response): Failure | undefined {
  if ('below' in success ? status < success.below : success.includes(status)) return undefined;
  const reason = `status ${status}`;
  if (status >= 500 || status === tooManyRequests) return { kind: 'failed', reason };
  if (conflictStatuses.includes(status)) return { kind: 'declined', reason };
  const location = status < 400 ? headers['location'] : undefined;
  return { kind: 'unexpected', reason: location === undefined ? reason : `${reason}, to ${location}` };
}
