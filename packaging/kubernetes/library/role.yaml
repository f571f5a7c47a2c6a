# What a program needs for the URL kubernetes:///NAMESPACE. Apply it in that namespace, name the program's service account in
# the binding, and drop the rules for features that it does not use.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: libdiscovery
rules:
  - apiGroups: [discovery.k8s.io] # services
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [""] # recognizing services of type ExternalName
    resources: [services]
    verbs: [list, watch]
  - apiGroups: [""] # keys
    resources: [configmaps]
    verbs: [list, watch]
  - apiGroups: [coordination.k8s.io] # locks and elections
    resources: [leases]
    verbs: [list, watch, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: libdiscovery
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: libdiscovery
subjects:
  - kind: ServiceAccount
    name: default
