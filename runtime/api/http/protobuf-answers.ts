// Answers in protobuf, for a client that accepts nothing else. The peer answers in JSON, and this translates it.

import { setImmediate } from 'node:timers/promises';
import { writeProtobuf, writeWatchEvent } from '../../../cluster/api/decoding/protobuf/objects.ts';
import { protobufType } from '../../../cluster/api/decoding/protobuf/read.ts';
import { groupVersionsOfTables } from '../../../cluster/api/kinds/table.ts';
import { flag, parseQuery } from '../../../cluster/api/model/query.ts';
import { protobufLimits } from '../../../cluster/limits/protobuf.ts';
import type { ApiResponse } from '../../../cluster/protocol/request.ts';
import { failure, isProblem } from '../../../cluster/protocol/status.ts';
import type { Exchange } from './exchange.ts';

type Head = Pick<ApiResponse, 'status' | 'headers'>;

/** Returns the exchange itself if its client takes text too, or asks for what Kubernetes doesn't have in protobuf. */
export function withProtobufAnswers(exchange: Exchange): Exchange {
  const { accept = '' } = exchange.headers;
  if (!accept.includes(protobufType) || /json|yaml|\*/.test(accept) || !hasMessages(exchange.target, accept))
    return exchange;
  const headers = {
    ...exchange.headers,
    accept: accept.replaceAll(protobufType, 'application/json'),
    'accept-encoding': 'identity',
  };
  return { ...exchange, headers, ...(isWatch(exchange.target) ? events(exchange) : documents(exchange)) };
}

/** Decided before the request runs, so that no write succeeds only to be refused for its answer. */
function hasMessages(target: string, accept: string): boolean {
  const [path = ''] = target.split('?'),
    [, root, group, , resource] = path.split('/');
  if (accept.includes('as=Table') || /\/(pods|services|nodes)\/[^/]+\/(proxy|log)(\/|$)/.test(path)) return false;
  return (
    root === 'api' ||
    (root === 'apis' &&
      (!resource ||
        accept.includes('as=PartialObjectMetadata') ||
        groupVersionsOfTables().some((each) => each.group === group)))
  );
}

function isWatch(target: string): boolean {
  const [path = '', text = ''] = target.split('?'),
    query = parseQuery(text);
  return /^\/(api|apis\/[^/]+)\/[^/]+\/watch\//.test(path) || (!isProblem(query) && flag(query, 'watch'));
}

const isJson = ({ headers }: Head): boolean => headers['content-type']?.startsWith('application/json') === true;

/** A message begins with its length, so a list is collected before it is sent. */
function documents(exchange: Exchange): Pick<Exchange, 'answer' | 'begin' | 'write' | 'end'> {
  let head: Head | null = null,
    parts: Buffer[] = [],
    bytes = 0;

  async function send({ status, headers }: Head, text: string): Promise<void> {
    const writing = writeProtobuf(JSON.parse(text));
    let step = writing.next();
    for (let count = 1; step.done !== true; count += 1) {
      if (count % protobufLimits.itemsPerTurn === 0) await setImmediate();
      step = writing.next();
    }
    if (step.value === null) return exchange.answer({ status, headers, body: text });
    exchange.begin(status, { ...headers, 'content-type': protobufType });
    if (exchange.method !== 'HEAD') exchange.write(step.value);
    exchange.end();
  }

  function answer(response: ApiResponse): void {
    if (!isJson(response) || response.body === '') return exchange.answer(response);
    send(response, response.body).catch((error: unknown) =>
      exchange.answer(
        failure(
          500,
          'InternalError',
          `Internal error occurred: cannot write this answer as protobuf: ${String(error)}`,
        ),
      ),
    );
  }

  return {
    answer,
    begin(status, headers) {
      if (isJson({ status, headers })) head = { status, headers };
      else exchange.begin(status, headers);
    },
    write(data, taken) {
      if (head === null) return exchange.write(data, taken);
      bytes += Buffer.byteLength(data);
      if (bytes > protobufLimits.listBytesMax) parts = [];
      else parts.push(Buffer.from(data));
      void setImmediate().then(taken);
    },
    end() {
      if (head === null) return exchange.end();
      answer(
        bytes <= protobufLimits.listBytesMax
          ? { ...head, body: Buffer.concat(parts).toString() }
          : failure(
              406,
              'NotAcceptable',
              'this list is too large for protobuf; page it with `limit`, or accept application/json',
            ),
      );
    },
  };
}

/** The peer writes one event a line. A refusal comes as one document. */
function events(exchange: Exchange): Pick<Exchange, 'answer' | 'begin' | 'write'> {
  const decoder = new TextDecoder();
  let rest = '';
  return {
    answer: documents(exchange).answer,
    begin: (status, headers) => exchange.begin(status, { ...headers, 'content-type': `${protobufType};stream=watch` }),
    write(data, taken) {
      const lines = (rest + (typeof data === 'string' ? data : decoder.decode(data, { stream: true }))).split('\n');
      rest = lines.pop() ?? '';
      const frames = lines.filter((line) => line !== '').map(frameOf);
      if (frames.every((frame) => frame !== null)) exchange.write(Buffer.concat(frames), taken);
      else exchange.destroy();
    },
  };
}

/** Null for what an aggregated server sent that is no event of a known kind. The client then sees its watch fail. */
function frameOf(line: string): Uint8Array | null {
  try {
    return writeWatchEvent(JSON.parse(line));
  } catch {
    return null;
  }
}
