// `/shoal/v1/certificates`: shows the CA, renews an administrator's certificate, and starts a rotation.

import type { Authority } from '../../../../../cluster/api/access/authority.ts';
import { publicKeyInfo } from '../../../../../cluster/api/access/keys.ts';
import { adminLeaf, issueLeaf } from '../../../../../cluster/api/certificates/leaf.ts';
import { announceAuthority, beginRotation } from '../../../../../cluster/api/certificates/rotation.ts';
import { caBundle, rotationIn, trustIn } from '../../../../../cluster/api/certificates/trust.ts';
import { decodeBase64 } from '../../../../../cluster/api/resources/shared/base64.ts';
import { certificateLimits } from '../../../../../cluster/limits/certificates.ts';
import { rfc3339 } from '../../../../../cluster/objects/values/time.ts';
import type { ApiResponse } from '../../../../../cluster/protocol/request.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import type { Op } from '../../../../../cluster/state/types.ts';
import { uuid } from '../../../../core/core.ts';
import type { Core } from '../../../../core/core.ts';
import type { PeerStatus } from '../../../status/status.ts';
import type { SubmitOutcome } from '../../../../core/services.ts';
import { readCertificate } from '../../../../../cluster/api/certificates/x509.ts';
import { textAt } from '../../../../../cluster/objects/fields.ts';
import { recordRenewal } from '../../../../../cluster/state/administrators.ts';

export interface CertificatesAnswer {
  readonly caBundle: string;
  /** The CA that signs now, in PEM. */
  readonly ca?: string;
  /** RFC 3339. */
  readonly caExpiresAt: string;
  /** Null unless a rotation is in progress. */
  readonly rotationEndsAt: string | null;
  /** An administrator's certificate for the `publicKey` of the request, if it had one. */
  readonly certificate?: string;
}

interface Log {
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void): void;
  fresh(done: (fresh: boolean) => void): void;
  status?(): Pick<PeerStatus, 'members'>;
}

type Body = Readonly<Record<string, unknown>> | null;

const noKeys = failure(503, 'ServiceUnavailable', 'the cluster has no keys yet; try again in a moment');
const alreadyReplaced = failure(
  409,
  'Conflict',
  'another rotation has just replaced the CA; run this again before its grace period ends',
);
const badKey = failure(400, 'BadRequest', '"publicKey" must be the SubjectPublicKeyInfo of a P-256 key, in base64');

export function describeCertificates(core: Core, publicKey: Uint8Array | null = null): ApiResponse {
  const trust = trustIn(core.state);
  if (trust === null) return noKeys;
  const certificate =
    publicKey &&
    issueLeaf(trust.authority, adminLeaf, { publicKey, nowWallMs: core.ports.clock.wallMs(), seed: uuid(core.random) });
  const answer: CertificatesAnswer = {
    caBundle: caBundle(core.state),
    ca: trust.authority.cert,
    caExpiresAt: rfc3339(trust.expiresAtMs),
    rotationEndsAt: rotationIn(core.state)?.endsAt ?? null,
    ...(certificate === null ? {} : { certificate }),
  };
  return { status: 200, headers: { 'content-type': 'application/json' }, body: `${JSON.stringify(answer)}\n` };
}

/** Needs a quorum: a peer that is cut off may not know that the caller's certificate was revoked. */
export function renewCertificate(core: Core, log: Log, body: Body, respond: (response: ApiResponse) => void): void {
  const publicKey = publicKeyIn(body);
  if (publicKey === null) return respond(badKey);
  log.fresh((fresh) => {
    if (fresh) issue(core, log, body, respond);
    else respond(failure(503, 'ServiceUnavailable', 'this peer has no quorum; see `shoal status`'));
  });
}

/** Notes when the holder's new certificate expires. It is handed out even if that fails, as in a full cluster. */
function issue(core: Core, log: Log, body: Body, respond: (response: ApiResponse) => void): void {
  const response = describeCertificates(core, publicKeyIn(body));
  const holder = textAt(body, 'holder');
  const expiryMs = readCertificate(textAt(JSON.parse(response.body), 'certificate'))?.notAfter;
  if (holder === '' || expiryMs === undefined) return respond(response);
  const renewal = { holder, expiresAt: rfc3339(expiryMs), replaces: textAt(body, 'replaces') };
  const birth = { uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() };
  log.submit([recordRenewal(core.state, renewal, birth)], () => {});
  respond(response);
}

/** The answer carries the caller's new certificate, because the old one may not be good for another request. */
export function rotateCertificates(core: Core, log: Log, body: Body, respond: (response: ApiResponse) => void): void {
  const publicKey = publicKeyIn(body),
    grace = body?.['graceSeconds'],
    graceMax = certificateLimits.certificateSecondsMax;
  if (publicKey === null && body?.['publicKey'] !== undefined) return respond(badKey);
  if (typeof grace !== 'number' || grace < 0 || grace > graceMax) {
    return respond(failure(400, 'BadRequest', `"graceSeconds" must be a number from 0 to ${graceMax} (a year)`));
  }
  if (isOvertaken(core, body)) return respond(alreadyReplaced);
  const draw = (): string => uuid(core.random),
    graceMs = grace * 1000;

  function submit(ops: readonly Op[], next: () => void): void {
    log.submit(ops, (outcome) =>
      outcome.ok
        ? next()
        : respond(
            failure(503, 'ServiceUnavailable', `the rotation was not confirmed: ${outcome.refusal.message}; try again`),
          ),
    );
  }

  function begin(announced?: Authority): void {
    if (isOvertaken(core, body)) return respond(alreadyReplaced);
    const nowWallMs = core.ports.clock.wallMs();
    const ops = beginRotation(core.state, { draw, nowWallMs, endsAtMs: nowWallMs + graceMs, announced });
    if (ops === null) respond(noKeys);
    else submit(ops, () => issue(core, log, body, respond));
  }

  // Always a new CA: a member that has left since may know the key of one that was announced earlier.
  const announcement = announceAuthority(core.state, { draw, nowWallMs: core.ports.clock.wallMs() });
  if (announcement === null) return begin();
  submit([announcement.op], () => whenAppliedEverywhere(core, log, () => begin(announcement.announced)));
}

/** A request names the CA that it replaces. If it arrived late, it would otherwise revoke what its repeat has issued. */
function isOvertaken({ state }: Core, body: Body): boolean {
  const named = body?.['replacesCa'];
  return named !== undefined && named !== trustIn(state)?.authority.cert;
}

/** Waits until the live members have reported this peer's revision. One that is stuck must not block a revocation. */
function whenAppliedEverywhere(core: Core, log: Log, done: () => void): void {
  const { revision } = core.state,
    deadlineMs = core.now() + certificateLimits.announcementWaitMsMax;
  const timer = `certificates/${uuid(core.random)}`;
  function look(): void {
    const isBehind = log
      .status?.()
      .members.some(({ liveness, applied }) => liveness !== 'dead' && (applied ?? 0) < revision);
    if (isBehind === true && core.now() < deadlineMs) core.arm(timer, certificateLimits.announcementPollMs, look);
    else done();
  }
  look();
}

/** Bytes of an uncompressed P-256 point, which ends the structure. */
const pointBytes = 65;

function publicKeyIn(body: Body): Uint8Array | null {
  const text = body?.['publicKey'],
    bytes = typeof text === 'string' ? decodeBase64(text) : null;
  if (bytes === null) return null;
  const expected = publicKeyInfo(bytes.subarray(-pointBytes));
  return bytes.length === expected.length && bytes.every((byte, at) => byte === expected[at]) ? bytes : null;
}
