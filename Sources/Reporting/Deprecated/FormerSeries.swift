// Pools the seeds of records that have no identity. Any thread may use it.

internal import Measurement

extension Series {
    /// Such runs are seeds of one series if their names and N are equal.
    init(formerly run: RunRecord, named name: String) {
        self.init(RunIdentity(typedOptions: ["name": name]), workers: run.settings.workers)
    }
}
