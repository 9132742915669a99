// One call to a driver's node service.

import { csiLimits } from '../../../cluster/limits/csi.ts';
import { GrpcError } from '../../host/grpc/service.ts';
import type { MethodOf, ReplyFrom, RequestTo } from '../../host/grpc/service.ts';
import { nodeService } from './messages.ts';

type NodeService = typeof nodeService;

/** Each call has its own connection, as in the kubelet, so none outlives a restart of the driver. */
export async function callDriver<Method extends MethodOf<NodeService>>(
  endpoint: string,
  method: Method,
  request: RequestTo<NodeService, Method>,
  timeoutMs: number = csiLimits.driverTimeoutMs,
): Promise<ReplyFrom<NodeService, Method>> {
  const client = (await import('../../host/grpc/client.ts')).connectGrpc(endpoint);
  try {
    return await client.call(nodeService, method, request, timeoutMs);
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    const code = error.code.toLowerCase().replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase());
    throw new GrpcError(error.code, `${method}: rpc error: code = ${code} desc = ${error.message}`);
  } finally {
    client.close();
  }
}

/** Whether the driver may still be working on a call that failed in this way. */
export const mayTakeEffect = (error: unknown): boolean =>
  error instanceof GrpcError &&
  ['CANCELLED', 'DEADLINE_EXCEEDED', 'UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'ABORTED'].includes(error.code);
