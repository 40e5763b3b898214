// Counts the rows of a run whose processes each read a file of their own. The coordinator's thread uses this code.

internal import Measurement
internal import Messaging

extension RunPlan {
    /// The sizes of the files of the processes that run workers; nil if all processes read the same file.
    private var usedFiles: ArraySlice<ProblemSummary.Rows>? {
        guard let layout = options.clock.processes, let files = options.attached.files else { return nil }
        return files.prefix(layout.process(of: workers - 1) + 1)
    }

    /// The training rows of all processes together.
    var trainingRows: ProblemSummary.Rows {
        var all = problem.summary.train
        guard let usedFiles else { return all }
        all.rows = usedFiles.reduce(0) { $0 + $1.rows }
        all.nonzeros = usedFiles.reduce(0) { $0 + $1.nonzeros }
        return all
    }

    /// M, the number of training rows of all processes together.
    var rowCount: Int { usedFiles == nil ? problem.rowCount : trainingRows.rows }

    /// Each process's share of the training rows. Processes that run no workers are omitted.
    var sharesOfFiles: [Double]? { usedFiles?.map { Double($0.rows) / Double(rowCount) } }

    /// The weight of a worker, which is N times its share of all rows. The workers of one process get equal shares of
    /// that process's file. Nil if all processes read the same file.
    func weightOfFile(worker: Int) -> Double? {
        guard let layout = options.clock.processes, let usedFiles else { return nil }
        let process = layout.process(of: worker)
        let share = Double(usedFiles[process].rows) / Double(rowCount)
        return share * Double(workers) / Double(layout.ranks(of: process, among: workers).count)
    }
}
