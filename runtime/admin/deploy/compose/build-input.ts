// The project for a build that the compose file alone can't describe. Only a file can name several platforms. And
// stored variables must already be filled in, because Compose hands all its variables to the programs that build.

import type { Values } from '../translate/interpolation.ts';
import type { Project } from '../translate/project.ts';

/** `project` is as Compose has printed it. The result's `env` has the build secrets that are stored variables. */
export function buildInputOf(
  project: Project,
  platforms: readonly string[],
  stored: Values,
): { file: string; env: Values } {
  const services = Object.entries(project.services).map(([name, service]) => {
    // A service that the others use as a build context is built too.
    const isFree = platforms.length > 1 && service.build !== undefined && service.platform === undefined;
    return [name, isFree ? { ...service, build: { platforms, ...service.build } } : service];
  });
  const env: Record<string, string> = {};
  const secrets = Object.entries(project.secrets ?? {}).map(([name, secret]) => {
    const { environment: variable = '' } = secret;
    if (!Object.hasOwn(stored, variable)) return [name, secret];
    const environment = `SHOAL_SECRET_${variable}`;
    env[environment] = stored[variable] ?? '';
    return [name, { ...secret, environment }];
  });
  const file = { ...project, services: Object.fromEntries(services), secrets: Object.fromEntries(secrets) };
  return { file: JSON.stringify(file), env };
}
