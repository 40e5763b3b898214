// The part of planning that only applies to `--clock mpi`. Runs on the main thread of each process.

internal import Datasets
internal import Glibc
internal import Measurement
package import Messaging
package import Platform
internal import Preparation
internal import Reporting
internal import Training

extension VariantData {
    /// Throws on all processes if their data or models do not match. If each process reads its own file, returns the
    /// sizes of all files.
    func checkDataOfProcesses() throws(InputError) -> [ProblemSummary.Rows]? {
        guard let group = request.processes?.group else { return nil }
        let problem = rows.problem
        let train = rows.problem.summary.train
        let model = (
            "model", "a model of \(Quantity.plural(problem.parameterCount, "parameter")) (\(problem.summary.objective))"
        )
        guard request.data.hasOwnFile else {
            let checksum = String(problem.dataChecksum &+ (groups?.checksum ?? 0), radix: 16)
            let data = "data with \(Quantity.plural(train.rows, "row")) and the checksum \(checksum)"
            try group.requireSame([("data", data), model])
            return nil
        }
        try group.requireSame([model])
        return try group.share(ControlMessage((train.rows, train.nonzeros))).map {
            let (rows, nonzeros) = $0.first((Int, Int).self)
            return ProblemSummary.Rows(name: train.name, rows: rows, features: train.features, nonzeros: nonzeros)
        }
    }

    /// Notes for process 0 about runs with up to `workers` workers.
    func processNotes(workers: Int) -> [String] {
        guard let layout = request.processes else { return [] }
        // A host program such as Python, which alone supplies `stop`, gets no note on the binding to cores.
        var notes = request.stop == nil ? [layout.bindingNote].compactMap(\.self) : []
        let usedProcesses = layout.process(of: workers - 1) + 1
        if rowsByProcess != nil, usedProcesses < layout.group.count {
            let lastProcess = layout.group.count - 1
            notes.append(
                "no worker runs in "
                    + (usedProcesses == lastProcess
                        ? "process \(lastProcess), so its file is"
                        : "processes \(usedProcesses) to \(lastProcess), so their files are")
                    + " not used")
        }
        return notes
    }

    /// A line for the top of the output that gives the numbers of workers and processes.
    func processLine(workers: Int) -> String {
        guard let layout = request.processes else { return "" }
        let count = layout.group.count
        let usedFiles = rowsByProcess?.prefix(layout.process(of: workers - 1) + 1)
        let usedRows = usedFiles?.reduce(0) { $0 + $1.rows }
        return "mpi    \(Quantity.plural(workers, "worker")) in \(count) process\(count == 1 ? "" : "es")"
            + (usedRows.map { "; their files have \(Quantity.grouped($0)) rows in all" } ?? "") + "\n"
    }
}

extension ProcessGroup {
    /// Compares `facts` across all processes, and throws on every process if any differ.
    package func requireSame(_ facts: [(name: String, text: String)]) throws(InputError) {
        var message = ControlMessage(facts.count)
        for (name, text) in facts {
            message.add(text: name)
            message.add(text: text)
        }
        let all = try share(message).map { message in
            var message = message
            return (0..<message.take(Int.self)).map { _ in (name: message.takeText(), text: message.takeText()) }
        }
        if let error = Self.disagreement(all) { throw error }
    }

    /// The first difference between the facts of a process and those of process 0.
    package static func disagreement(_ all: [[(name: String, text: String)]]) -> InputError? {
        func text(of name: String, in facts: [(name: String, text: String)]) -> String {
            facts.first { $0.name == name }?.text ?? "no \(name)"
        }
        for (process, facts) in all.enumerated() {
            for name in (all[0] + facts).map(\.name) {
                let found = text(of: name, in: facts)
                let expected = text(of: name, in: all[0])
                if found != expected {
                    return InputError(at: "process \(process)", found: found, expected: "\(expected), as in process 0")
                }
            }
        }
        return nil
    }
}

extension RankLayout {
    /// A note if ranks must share cores, within this process or between processes; nil otherwise.
    package var bindingNote: String? {
        let cpus = Affinity.processCPUCount
        guard cpus < ranksPerProcess else { return SharedCPUs.crowdingNote(ranksPerProcess: ranksPerProcess) }
        let isBound = cpus < sysconf(Int32(_SC_NPROCESSORS_ONLN))
        return "process 0 has \(Quantity.plural(cpus, "CPU")) for \(Quantity.plural(ranksPerProcess, "rank")), "
            + "so they take turns" + (isBound ? "; try mpirun --bind-to none" : "")
    }
}
