# kubectl apply -k deploy/kubernetes, or a base for an overlay of your own, which
# sets the image and what differs. docs/operate/kubernetes.md names the Secrets that it needs.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: pemba
resources:
  - networkpolicy.yaml
  - poddisruptionbudget.yaml
  - service-peers.yaml
  - service.yaml
  - serviceaccount.yaml
  - statefulset.yaml
images:
  - name: pemba
    newTag: 0.13.0
