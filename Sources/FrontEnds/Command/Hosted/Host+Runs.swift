// Lets a host program supply finished runs, and tells it of each new one. The thread of the command uses this code.

import Experiments
import Measurement
import Messaging
import Platform
import Reporting
import Training

extension Host {
    /// Sends the host the call RELAXED_PLAN (see relaxed.h). Returns the number of runs that the host has supplied or
    /// skipped. Each series has `seeds` consecutive runs. `overrun` is the warning that a study will exceed its budget.
    func plan(_ experiment: Experiment, seeds: Int, overrun: String?) throws -> Int {
        struct Answer: Decodable {
            let records: [RunRecord?]
            let skipped: Set<Int>
        }
        guard let callQueue else { return 0 }
        let planned = experiment.runs.enumerated().map { index, run -> JSONObject in
            let clock = run.options.clock
            return [
                "identity": run.identity, "series": index / seeds, "isTuned": run.isTuned,
                "measuresCompute": clock.kind.isModel && clock.computeSeconds == nil,
                "overrun": index == 0 ? overrun : nil,
            ]
        }
        guard let text = callQueue.ask(.plan(json: try JSONOutput.text(of: planned)), serial: 0)?.text else { return 0 }
        let answer: Answer = try RunRecords.decode(text) { $0.records.compactMap(\.self) }
        guard answer.records.count == planned.count else {
            throw InputError(
                at: "records", found: "\(answer.records.count)", expected: "\(planned.count), one for each run")
        }
        try experiment.take(answer.records, skipping: answer.skipped)
        return planned.indices.count { answer.records[$0] != nil || answer.skipped.contains($0) }
    }

    /// Tells the host that a run has finished, with the call RELAXED_FINISHED (see relaxed.h).
    func show(finished result: TrainingResult, _ index: Int) {
        guard let callQueue, let json = try? JSONOutput.text(of: result.record) else { return }
        let call = HostCall.finished(run: index, json: json, parameters: result.parameters)
        let asksToFreeParameters = callQueue.ask(call, serial: problem?.serial ?? 0)?.isYes == true
        if asksToFreeParameters { keep(index, []) }
    }

    /// Groups the runs of a record file into series. The argument and the result are JSON.
    package static func series(in record: String) throws -> String {
        try JSONOutput.text(of: NamedSeries.all(in: StoredRecord(json: record)))
    }

    /// The table and the text of the staleness study in a record file. The argument and the result are JSON.
    package static func study(in record: String) throws -> String {
        try StudyReport.json(of: StoredRecord(json: record))
    }

    /// Summarises a list of records. The argument and the result are JSON.
    package static func summary(of records: String) throws -> String {
        try JSONOutput.text(of: RunSummary(of: RunRecords.decode(records) { (runs: [RunRecord]) in runs }))
    }
}
