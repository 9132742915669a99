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
  - {apiGroups: [''], resources: [services, serviceaccounts, replicationcontrollers], verbs: [list]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list]}
  - {apiGroups: [apps], resources: [deployments, replicasets, statefulsets, daemonsets], verbs: [list]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
  - {apiGroups: [scheduling.k8s.io], resources: [priorityclasses], verbs: [list]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csidrivers, csinodes], verbs: [list]}
  - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [list]}
  - {apiGroups: [node.k8s.io], resources: [runtimeclasses], verbs: [list]}
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
    verbs: [list]
  # With `list` on all ConfigMaps, dependencies are also inferred from them, and missing ones are noticed.
  - {apiGroups: [''], resources: [configmaps], resourceNames: [shoal-timings], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: rehearse}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: rehearse}
subjects: [{kind: ServiceAccount, name: rehearse, namespace: kube-system}]
