// Differences from Kubernetes that are intended or accepted. docs/kubernetes.md lists them for users.

export const known = [];
