// Prepares the events of `relaxed simulate --events`. The main thread uses this code.

extension [Posting] {
    /// The same messages, with their sizes divided by `factor`.
    package func compressed(by factor: Double) -> [Posting] {
        map { Posting(at: $0.at, from: $0.from, to: $0.to, megabytes: $0.megabytes / factor) }
    }

    /// The number of ranks: one more than the largest rank that sends or receives.
    package var rankCount: Int { reduce(0) { Swift.max($0, $1.from + 1, $1.to + 1) } }
}
