# A service account that may read /metrics, and a token for it that lasts until its Secret is deleted.
apiVersion: v1
kind: ServiceAccount
metadata: {name: shoal-metrics, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: shoal-metrics}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'system:monitoring'}
subjects: [{kind: ServiceAccount, name: shoal-metrics, namespace: kube-system}]
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: shoal-metrics
  namespace: kube-system
  annotations: {kubernetes.io/service-account.name: shoal-metrics}
