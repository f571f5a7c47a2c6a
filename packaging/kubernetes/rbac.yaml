apiVersion: v1
kind: Namespace
metadata:
  name: discovery
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: discoveryd-server, namespace: discovery}
---
# What provider=k8s needs.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: discoveryd-join, namespace: discovery}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: discoveryd-join, namespace: discovery}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: discoveryd-join}
subjects:
  - {kind: ServiceAccount, name: discoveryd-server, namespace: discovery}
---
# The account with which an auth method of type kubernetes verifies logins.
apiVersion: v1
kind: ServiceAccount
metadata: {name: discoveryd-auth, namespace: discovery}
---
# The auth method stores its token, so the token must not expire.
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: discoveryd-auth
  namespace: discovery
  annotations:
    kubernetes.io/service-account.name: discoveryd-auth
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: discoveryd-auth}
rules:
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: discoveryd-auth}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: discoveryd-auth}
subjects:
  - {kind: ServiceAccount, name: discoveryd-auth, namespace: discovery}
