# A service account with exactly the permissions that `shoal rehearse` needs.
apiVersion: v1
kind: ServiceAccount
metadata: {name: rehearse, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: rehearse}
rules:
  - apiGroups: ['']
    resources: [nodes, namespaces, pods, persistentvolumes, persistentvolumeclaims, limitranges, resourcequotas]
    verbs: [list]
  - {apiGroups: [apps], resources: [deployments, replicasets, statefulsets, daemonsets], verbs: [list]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
  - {apiGroups: [scheduling.k8s.io], resources: [priorityclasses], verbs: [list]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [list]}
  - {apiGroups: [''], resources: [configmaps], resourceNames: [shoal-timings], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: rehearse}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: rehearse}
subjects: [{kind: ServiceAccount, name: rehearse, namespace: kube-system}]
