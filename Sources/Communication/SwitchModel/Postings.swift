// Prepares the events of `relaxed simulate --events`. The main thread uses this code.

extension [Posting] {
    /// The same messages, with their sizes divided by `factor`.
    package func compressed(by factor: Double) -> [Posting] {
        map { Posting(at: $0.at, from: $0.from, to: $0.to, megabytes: $0.megabytes / factor) }
    }

    /// The time from which to count: that of the first message if it is 1,000 s or more, as a Unix time is, or else 0.
    ///
    /// A `Double` resolves only 0.2 us at today's Unix time, so shorter durations would vanish when they are added.
    package var origin: Double {
        let first = lazy.map(\.at).min() ?? 0
        return first >= 1_000 ? first : 0
    }

    /// The same messages, with times that count from `origin`.
    package func counted(from origin: Double) -> [Posting] {
        map { Posting(at: $0.at - origin, from: $0.from, to: $0.to, megabytes: $0.megabytes) }
    }

    /// The number of ranks: one more than the largest rank that sends or receives.
    package var rankCount: Int { reduce(0) { Swift.max($0, $1.from + 1, $1.to + 1) } }
}
