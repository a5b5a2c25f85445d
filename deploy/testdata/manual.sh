#!/usr/bin/env bash
# Runs the blocks of docs/operate/kubernetes.md for TestManualOnKubernetes.
#
#     manual.sh DIRECTORY VALUES BLOCKS
set -euo pipefail
ln -s "$PWD" "$1/deploy"
cd "$1"
cp "$2" values.yaml

# No container runs, so exec and logs only check that their target exists.
kubectl() {
    case ${3:-} in
    exec) command kubectl -n pemba get pod "$4" >&2 ;;
    logs) command kubectl -n pemba get "$5" ;;
    *) timeout 90 kubectl "$@" ;;
    esac
}

# Binds the claims and makes the pods ready, as a provisioner and a kubelet would. The date of the
# transition is in the past, so that minReadySeconds has elapsed.
run_pods() {
    local bound='{"status": {"phase": "Bound"}}'
    local ready='{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}]}}'
    local name patch
    while [[ ! -e finished ]] && kill -0 $$; do
        for name in $(kubectl -n pemba get pvc,pods -o 'jsonpath={range .items[?(@.status.phase=="Pending")]}{.kind}/{.metadata.name} {end}'); do
            case $name in
            Pod/*) patch=$ready ;;
            *) patch=$bound ;;
            esac
            kubectl -n pemba patch "$name" --subresource=status -p "$patch" || true # it may be gone
        done
        sleep 1
    done
}

upgrade() {
    helm upgrade pemba deploy/helm/pemba --namespace pemba --reset-then-reuse-values "$@"
}

# Does what the manual's prose describes between the blocks.
after_block() {
    if [[ ! -e installed ]]; then
        touch installed
        upgrade --values values.yaml # the manual's values, whose sync pods must not delay the restore
        kubectl -n pemba rollout status statefulset/pemba
    fi
    if [[ ! -e enlarged ]] && helm get values pemba --namespace pemba | grep 40Gi; then
        touch enlarged
        if helm rollback pemba 1 --namespace pemba; then
            echo "The manual says that a rollback to the old size fails."
            exit 1
        fi
    fi
}

kubectl create -f - <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: default, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: example.com/none
allowVolumeExpansion: true
END
run_pods >run_pods.log 2>&1 &
trap 'touch finished; wait' EXIT

set -x
source "$3"

# No step has dropped the manual's values, and Helm can still change what the restore has scaled.
kubectl -n pemba rollout status deployment/pemba-sync-app
upgrade --set replicas=5
kubectl -n pemba rollout status statefulset/pemba
