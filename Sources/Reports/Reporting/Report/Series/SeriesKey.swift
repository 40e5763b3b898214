// Defines which runs belong to one series.

import Measurement

/// The key that runs share if they differ only in their seeds.
struct SeriesKey: Hashable {
    private let identity: RunIdentity
    private let workers: Int
    private let machine: [String?]

    /// Returns nil unless the run has an identity.
    init?(_ run: RunRecord, _ settings: RunSettings) {
        guard let identity = run.identity else { return nil }
        self.identity = identity.series
        workers = run.settings.workers
        machine = settings.machine
    }

    /// The series of a run without an identity. Such runs belong to one series if their names and N are equal.
    init(named name: String, workers: Int) {
        identity = RunIdentity(values: ["name": name])
        self.workers = workers
        machine = []
    }
}
