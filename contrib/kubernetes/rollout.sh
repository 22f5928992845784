#!/bin/sh
# Replaces the outdated pods of the StatefulSet syncsh, and waits until all pods are ready.
# It only requests evictions, which the disruption budget refuses while another pod is unready,
# so it is safe to interrupt or run twice. Without that budget, it refuses to run. Arguments,
# such as --namespace, go to kubectl.
set -eu

state='{.metadata.generation},{.status.observedGeneration},{.status.updateRevision},{.spec.replicas},{.metadata.namespace}'
pods='{range .items[*]}{.metadata.name} {.metadata.uid} {.metadata.labels.controller-revision-hash} {.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}'
budget='{.spec.maxUnavailable},{.spec.selector.matchLabels},{.spec.selector.matchExpressions}'
expected='1,{"app.kubernetes.io/name":"syncsh"},'
last=
while :; do
	# Without the budget, Kubernetes would grant every eviction at once. It is checked in each
	# round, because it may be deleted during the rollout.
	found=$(kubectl "$@" get poddisruptionbudget syncsh --ignore-not-found -o jsonpath="$budget")
	if [ "$found" != "$expected" ]; then
		echo "rollout.sh: refusing to evict pods: the PodDisruptionBudget syncsh must exist, select app.kubernetes.io/name=syncsh" \
			"and set maxUnavailable to 1. Apply it from syncsh.yaml." >&2
		exit 1
	fi
	current=$(kubectl "$@" get statefulset syncsh -o jsonpath="$state")
	IFS=, read -r generation observed wanted replicas namespace <<-END
		$current
	END
	list=$(kubectl "$@" get pods -l app.kubernetes.io/name=syncsh -o jsonpath="$pods")
	updated=0 refusal=
	while read -r name uid revision ready && [ -n "$name" ] && [ "$generation" = "$observed" ]; do
		# A pod beyond the last ordinal is left over from scaling down, and is deleted anyway.
		case ${name#syncsh-} in
		*[!0-9]*) ;;
		*) [ "${name#syncsh-}" -lt "$replicas" ] || continue ;;
		esac
		if [ "$revision" = "$wanted" ]; then
			[ "$ready" != True ] || updated=$((updated + 1))
			continue
		fi
		eviction='{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$name'"}, "deleteOptions": {"preconditions": {"uid": "'$uid'"}}}'
		response=$(echo "$eviction" | kubectl "$@" create --raw "/api/v1/namespaces/$namespace/pods/$name/eviction" -f - 2>&1) || refusal="; $response"
	done <<-END
		$list
	END
	progress="$updated of $replicas pods are up to date and ready$refusal"
	[ "$progress" = "$last" ] || echo "$progress"
	last=$progress
	[ "$updated" != "$replicas" ] || exit 0
	sleep 2
done
