// This machine's processor architecture, as Kubernetes, Docker and Go name it.

export const hostArchitecture = (): string => (process.arch === 'x64' ? 'amd64' : process.arch);
