// Pins the Engine API version. A call without one gets the engine's newest, which can change with any upgrade.

import type Dockerode from 'dockerode';
import { messageOf, statusOf } from '../shared/errors.ts';

/** API 1.44, of Docker 25, is the oldest that Docker 29 accepts. */
const preferredMinor = 44;
/** Only since API 1.46 does `/info` say which containerd holds the images. */
const infoMinor = 46;
/** Only since API 1.48 does an image's description say which of its manifests are complete. */
const manifestsMinor = 48;
export const manifestsQuery = '?manifests=1';

interface Request {
  readonly path: string;
  readonly method: string;
  readonly statusCodes: object;
}
type Callback = (error: unknown, result?: unknown) => void;
type Versions = Partial<Pick<Dockerode.DockerVersion, 'ApiVersion' | 'MinAPIVersion'>>;

/** Makes the client negotiate a version before its first call, and again after the engine was replaced. */
export function withApiVersion(docker: Dockerode): Dockerode {
  const modem = docker.modem as { dial(request: Request, done: Callback): void };
  const dial = modem.dial.bind(modem);
  let supported: Promise<Versions> | null = null;

  const negotiate = (): Promise<Versions> =>
    new Promise((resolve, reject) => {
      dial({ path: '/version', method: 'GET', statusCodes: { 200: true } }, (error, versions) =>
        error ? reject(error) : resolve(versions ?? {}),
      );
    });

  modem.dial = (request, done) => {
    const finish: Callback = (error, result) => {
      if (error && (statusOf(error) === 0 || /client version .* is too/.test(messageOf(error)))) supported = null;
      done(error, result);
    };
    supported ??= negotiate();
    const wanted = wantedMinor(request);
    supported
      .then((versions) => dial({ ...request, path: `/v1.${chooseMinor(versions, wanted)}${request.path}` }, finish))
      .catch((error: unknown) => {
        supported = null;
        done(error);
      });
  };
  return docker;
}

function wantedMinor({ path }: Request): number {
  if (path === '/info') return infoMinor;
  return path.includes(manifestsQuery) ? manifestsMinor : preferredMinor;
}

function chooseMinor({ ApiVersion, MinAPIVersion }: Versions, wanted: number): number {
  const minor = (version = ''): number => Number(version.split('.')[1]);
  return Math.max(minor(MinAPIVersion) || 0, Math.min(minor(ApiVersion) || preferredMinor, wanted));
}
