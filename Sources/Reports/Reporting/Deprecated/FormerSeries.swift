// Groups the seeds of old records, which have no run identity.

internal import Measurement

extension Series {
    /// The series of a run without an identity. Such runs belong to one series if their names and N are equal.
    init(formerly run: RunRecord, named name: String) {
        self.init(RunIdentity(typedOptions: ["name": name]), workers: run.settings.workers)
    }
}
