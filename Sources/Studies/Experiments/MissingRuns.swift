// Says which runs an experiment has not made. The main thread uses this code.

internal import Measurement
internal import Platform
internal import Reporting

extension [PreparedRun] {
    /// A phrase that names these runs as missing, out of `planned` runs.
    package func describedAsMissing(of planned: Int) -> String {
        let names = map { "\($0.label) at N = \($0.workers)" }.distinct
        let listed = names.prefix(4).joined(separator: ", ") + (names.count > 4 ? " and others" : "")
        return "\(count) of \(planned) runs \(count == 1 ? "is" : "are") missing (\(listed))"
    }
}

extension Experiment {
    /// Lets each record say which runs are missing, so that no verdict takes the others for the whole comparison.
    func noteMissingRuns(wasStopped: Bool) {
        let missing = runs.indices.filter { records[$0] == nil && !scheduler.skipped.contains($0) }.map { runs[$0] }
        let text = "the job was interrupted: " + missing.describedAsMissing(of: runs.count)
        for index in runs.indices { scheduler.records[index]?.unfinished = wasStopped && !missing.isEmpty ? text : nil }
    }
}
