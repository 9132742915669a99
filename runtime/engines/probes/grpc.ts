// A gRPC probe: one call of grpc.health.v1.Health/Check over HTTP/2 without TLS.

import { connect } from 'node:http2';
import type { IncomingHttpHeaders } from 'node:http2';
import { unescape } from 'node:querystring';
import type { Duplex } from 'node:stream';
import { probeLimits } from '../../../cluster/limits/probes.ts';
import type { ProbeAction, ProbeResult } from '../../../cluster/ports/probes.ts';
import { failure, success } from './result.ts';

const servingStatuses = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
const codes = { ok: '0', unimplemented: '12' };
/** A compression flag and a 32-bit length precede each message. */
const prefixBytes = 5;
/** Protobuf tags of the one field in the request (a string) and in the response (an enum). */
const serviceTag = 0x0a,
  statusTag = 0x08;

/** The caller closes `socket`, which also ends the session. */
export function checkGrpc(
  { host, port, service }: Extract<ProbeAction, { type: 'grpc' }>,
  socket: Duplex,
): Promise<ProbeResult> {
  return new Promise((resolve, reject) => {
    socket.on('error', reject);
    const session = connect(`http://${host}:${port}`, { createConnection: () => socket }).on('error', reject);
    const call = session.request({
      ':method': 'POST',
      ':path': '/grpc.health.v1.Health/Check',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const headers: IncomingHttpHeaders = {};
    let body = Buffer.alloc(0);
    call.on('response', (received) => Object.assign(headers, received));
    call.on('trailers', (received) => Object.assign(headers, received));
    call.on('data', (chunk: Buffer) => {
      body = Buffer.concat([body, chunk]).subarray(0, probeLimits.outputBytesMax);
    });
    call.on('error', reject).on('close', () => resolve(judge(headers, body)));
    call.end(encodeRequest(service));
  });
}

function encodeRequest(service: string): Buffer {
  const name = Buffer.from(service);
  const frame = Buffer.concat([Buffer.alloc(prefixBytes), Buffer.from([serviceTag, ...varint(name.length)]), name]);
  frame.writeUInt32BE(frame.length - prefixBytes, 1);
  return frame;
}

const varint = (value: number): number[] => (value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)]);

function judge(headers: IncomingHttpHeaders, body: Buffer): ProbeResult {
  const code = headers['grpc-status'];
  if (code === undefined) return failure('error: the server did not answer with gRPC');
  if (code === codes.unimplemented) {
    return failure('error: this server does not implement the grpc health protocol (grpc.health.v1.Health)');
  }
  if (code !== codes.ok) {
    const description = unescape(String(headers['grpc-message'] ?? ''));
    return failure(`error: health rpc probe failed: code = ${String(code)} desc = ${description}`);
  }
  const [tag, value = 0] = body.subarray(prefixBytes);
  const status = servingStatuses[tag === statusTag ? value : 0] ?? 'UNKNOWN';
  return status === 'SERVING' ? success : failure(`service unhealthy (responded with "${status}")`);
}
