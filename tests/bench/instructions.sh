#!/usr/bin/env bash
# Counts instructions per delivered message for W1 to W3 with Callgrind. Counts are the same on all machines of one architecture.
# Runs each workload at two sizes and uses the difference, which cancels out one-time costs. Needs Valgrind.
set -euo pipefail
cd "$(dirname "$0")"
cargo build --release --quiet
bench="${CARGO_TARGET_DIR:-target}/release/stormglass-bench"
out=$(mktemp)
trap 'rm -f "$out"' EXIT

# Prints the instruction count and the number of deliveries of one run.
count() {
  local delivered instructions
  delivered=$(valgrind --tool=callgrind --callgrind-out-file="$out" "$bench" child "$1" "$2" 2>/dev/null |
    sed -E 's/.*"deliveries":([0-9]+).*/\1/')
  instructions=$(sed -nE 's/^(summary|totals): ([0-9]+).*/\2/p' "$out" | tail -1)
  echo "$instructions $delivered"
}

per_delivery() {
  read -r small_instructions small_deliveries < <(count "$1" "$3")
  read -r large_instructions large_deliveries < <(count "$1" "$4")
  printf '%-3s %-11s %s\n' "$2" "$1" "$(((large_instructions - small_instructions) / (large_deliveries - small_deliveries)))"
}

ping_pong() { echo "{\"PingPong\":{\"deliveries\":$1}}"; }
hold() { echo "{\"Hold\":{\"nodes\":1000,\"in_flight\":1000,\"deliveries\":$1}}"; }
eager() { echo "{\"Eager\":{\"nodes\":$1}}"; }
for subject in stormglass simcore bare-queue bare-wheel; do
  per_delivery $subject W1 "$(ping_pong 50000)" "$(ping_pong 150000)"
  per_delivery $subject W2 "$(hold 50000)" "$(hold 150000)"
  per_delivery $subject W3 "$(eager 200)" "$(eager 400)"
done
