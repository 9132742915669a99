// Founds a cluster on a rig's first host, and has the others join.

import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import type { CertificatesAnswer } from '../../actors/member/serving/routes/cluster/certificates.ts';
import type { PeerStatus } from '../../actors/peer/status.ts';
import { secretFromToken } from '../../cluster/join.ts';
import { votersFor } from '../../cluster/log/voters.ts';
import { workerTokenSecret } from '../../cluster/workers/tokens.ts';
import { writeKubeconfig } from '../api/http/kubeconfig.ts';
import { endpointOf } from '../client/kubeconfig.ts';
import { within } from '../client/waiting.ts';
import { replaceFile } from '../host/replace-file.ts';
import { joinTokenText } from '../peer/join-token.ts';
import type { TypedToken } from '../peer/join-token.ts';
import { restoreCompileCache, saveCompileCache } from './compile-cache.ts';
import { allOf, apiPort } from './host.ts';
import type { Host } from './host.ts';
import type { Router } from './router.ts';

export interface JoinTokens {
  readonly member: string;
  readonly witness: string;
  readonly worker: string;
}

export interface ClusterPlan {
  /** They are on, and their peers are not. */
  readonly hosts: readonly [Host, ...Host[]];
  readonly router: Router;
  /** Where to write the administrator's kubeconfig. */
  readonly kubeconfig: string;
  /** The file in which the rig keeps its peers' compiled code. */
  readonly compileCache: string;
  readonly signal: AbortSignal;
  onTokens(tokens: JoinTokens): void;
}

/** Enough for an emulated computer. */
const stepTimeoutMs = 600_000;
const requestTimeoutMs = 30_000;
/** Longer than any scenario, whose nodes may join at its end. */
const tokenLifetimeMs = 7 * 24 * 3_600_000;

export async function formCluster(plan: ClusterPlan): Promise<void> {
  const { signal, kubeconfig, compileCache } = plan;
  const [founder, ...others] = plan.hosts;

  async function awaitResult<Result>(
    what: string,
    check: () => Promise<Result | false>,
    host = founder,
  ): Promise<Result> {
    const result = await within({ pollMs: 50, timeoutMs: stepTimeoutMs, signal }, () => {
      if (host.hasPeerExited()) throw new Error(`the peer on ${host.name} has exited:\n${endOfLog(host)}`);
      // A new cluster's first requests may meet a missing namespace or an election.
      return check().catch(() => undefined);
    });
    if (result === null) throw new Error(`timed out waiting for ${what}:\n${endOfLog(host)}`);
    return result;
  }

  async function startPeer(host: Host): Promise<void> {
    await host.startPeer();
    await awaitResult(`the peer on ${host.name}`, () => host.awaitServing(0), host);
  }

  await restoreCompileCache(founder, compileCache);
  await startPeer(founder);
  const config = await awaitResult('the kubeconfig', async () => {
    const { code, stdout } = await founder.run(['cat', join(founder.peerDir, 'kubeconfig')]);
    return code === 0 && stdout;
  });
  replaceFile(kubeconfig, config.replaceAll('https://127.0.0.1:', `https://${founder.ip}:`), { durable: false });
  await awaitResult("an administrator's certificate", () => renewKubeconfig(plan).then(() => true));
  const memberToken = await awaitResult('a join token', () => createToken(plan, false));
  const workerToken = await awaitResult('a join token', () => createToken(plan, true));
  plan.onTokens({
    member: joinTokenText(memberToken),
    witness: joinTokenText({ ...memberToken, isWitness: true }),
    worker: joinTokenText(workerToken),
  });

  await saveCompileCache(founder, compileCache);
  await allOf(others.map((host) => restoreCompileCache(host, compileCache)));

  // The voters join first, so that the leader has no others to choose from.
  const joining = others.filter(({ node }) => node.startsLater !== true);
  const members = joining.filter(({ node }) => node.isWorker !== true);
  const voters = members.slice(0, votersFor(members.length + 1) - 1);
  await allOf(voters.map(startPeer));
  await awaitResult('the voters', async () => {
    const status = (await askFounder(plan, 'GET', '/shoal/v1/status')) as PeerStatus;
    return status.members.filter((member) => member.voter).length > voters.length;
  });
  await allOf(joining.filter((host) => !voters.includes(host)).map(startPeer));
}

const endOfLog = (host: Host): string => host.peerLog().slice(-2_000).trimEnd();

/** A member's own certificate is revoked when it leaves. A renewed one belongs to no member. */
async function renewKubeconfig(plan: ClusterPlan): Promise<void> {
  const [{ name, ip }] = plan.hosts;
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'der' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const body = { publicKey: publicKey.toString('base64') };
  const answer = await askFounder(plan, 'POST', '/shoal/v1/certificates/renew', body);
  const { caBundle, certificate: cert } = answer as Required<CertificatesAnswer>;
  writeKubeconfig(plan.kubeconfig, caBundle, { cert, key }, [{ name, server: `https://${ip}:${apiPort}` }], name);
}

async function createToken(plan: ClusterPlan, isWorker: boolean): Promise<TypedToken> {
  const token = { id: randomBytes(3).toString('hex'), secret: randomBytes(8).toString('hex') };
  const secret = (isWorker ? workerTokenSecret : secretFromToken)(token, Date.now() + tokenLifetimeMs);
  await askFounder(plan, 'POST', '/api/v1/namespaces/kube-system/secrets', secret);
  return { ...token, isWorker };
}

/** The commands' client connects from the computer, which has no route to the hosts. */
async function askFounder(plan: ClusterPlan, method: string, path: string, body?: object): Promise<unknown> {
  const [{ ip: host }] = plan.hosts;
  const { ca, cert, key } = endpointOf({ kubeconfig: plan.kubeconfig }).credentials();
  const socket = await plan.router.connect(host, apiPort);
  const sent = request({
    host,
    method,
    path,
    headers: { 'content-type': 'application/json' },
    signal: AbortSignal.any([plan.signal, AbortSignal.timeout(requestTimeoutMs)]),
    createConnection: () => connect({ socket, host, ca, cert, key }),
  });
  sent.on('error', () => undefined).end(body === undefined ? undefined : JSON.stringify(body));
  try {
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const answer = await text(response);
    if ((response.statusCode ?? 500) >= 400) throw new Error(answer);
    return JSON.parse(answer);
  } finally {
    sent.destroy();
    socket.destroy();
  }
}
