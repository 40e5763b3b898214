// Makes the content of `--gradient-out` and `--update-log`. The main thread uses this code after a run.

internal import Losses
package import Platform

extension TrainingResult {
    /// Returns the gradient over all training rows, in the order of the parameters.
    package func gradient(of problem: any MinibatchProblem, team: WorkerTeam) throws(InputError) -> [Float] {
        var gradient = [Double](repeating: 0, count: problem.parameterCount)
        _ = try problem.makeEvaluator(team: team).evaluate(parameters.span, .gradient, gradient: &gradient)
        return gradient.map(Float.init)
    }

    /// The update log as CSV, sorted by version. The column `chunk` is the window, and is left out if there is only
    /// one.
    package var updateLogText: String {
        let hasChunks = updateLog.contains { $0.chunk > 0 }
        var text = CSVRow.text(["worker", "readVersion", "writeVersion"] + (hasChunks ? ["chunk"] : []))
        for entry in updateLog.sorted(by: { ($0.writeVersion, $0.chunk) < ($1.writeVersion, $1.chunk) }) {
            var values: [any CSVValue] = [entry.worker, entry.readVersion, entry.writeVersion]
            if hasChunks { values.append(entry.chunk) }
            text += CSVRow.text(values)
        }
        return text
    }
}
