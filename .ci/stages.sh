# Runs and times the stages of .ci/run and .ci/nightly, which source this file from the root.
# It first checks their arguments against their array "parts", and answers -list.

if [ "$*" = -list ]; then
	printf '%s\n' "${parts[@]}"
	exit
fi
for part; do
	if [[ $part = *' '* || " ${parts[*]} " != *" $part "* ]]; then
		echo "${0##*/}: unknown part \"$part\"; use any of: ${parts[*]}" >&2
		exit 2
	fi
done

export CI=${CI:-true}    # a missing program fails the run instead of skipping tests
export GOGC=${GOGC:-400} # the compiler and the linters collect garbage very often by default

mkdir -p out
scratch=$(mktemp -d)
stage_times=$scratch/times
touch "$stage_times"
trap 'printf "\n== time of each stage\n" && cat "$stage_times" && rm -r "$scratch"' EXIT

# stage runs a command, and records its time and result.
stage() {
	local began=$SECONDS result=ok
	printf '\n== %s (after %d s)\n' "$*" "$began"
	"$@" || result=FAILED
	printf '%5d s  %-6s  %s\n' $((SECONDS - began)) $result "$*" >>"$stage_times"
	[ $result = ok ]
}
