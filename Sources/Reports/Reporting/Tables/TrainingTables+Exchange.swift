// Formats what the workers of a run exchanged and how long an iteration took.

public import Measurement
import Platform

extension TrainingTables {
    /// Lines on the communication of one run; nil if the record has no `exchange`.
    public static func exchange(of record: RunRecord) -> String? {
        guard let exchange = record.exchange else { return nil }
        let settings =
            [exchange.collective.map { "collective \($0)" }, codec(exchange)].compactMap(\.self) + stepRule(exchange)
        let head = settings.isEmpty ? "" : settings.joined(separator: ", ") + "\n"
        if record.updates == 0 { return head + "no iteration was completed" }
        let lines =
            [head + "each iteration: " + iteration(exchange, withCodecTime: true)] + notesOnExchange(of: record)
            + [record.workerLosses.map { text($0, of: record.settings.workers) }, clock(exchange)].compactMap(\.self)
        return lines.joined(separator: "\n")
    }

    static func codec(_ exchange: RunRecord.Exchange) -> String? {
        exchange.codec.map { "codec \($0)" + (exchange.errorFeedback ? " with error feedback" : "") }
    }

    /// The settings that make a step differ from plain SGD.
    static func stepRule(_ exchange: RunRecord.Exchange) -> [String] {
        let momentumName = exchange.nesterov ? "Nesterov momentum" : "momentum"
        return [
            exchange.momentum != 0 ? "\(momentumName) \(Quantity.plain(exchange.momentum))" : nil,
            exchange.weightDecay > 0 ? "weight decay \(Quantity.plain(exchange.weightDecay))" : nil,
            exchange.clipNorm.map { "gradients clipped to \(Quantity.plain($0))" },
            exchange.warmUpEpochs > 0 ? "warm-up \(Quantity.plain(exchange.warmUpEpochs)) epochs" : nil,
        ].compactMap(\.self)
    }

    /// Lines on anything unusual in the exchange of a run, such as faults or unequal data. They have no newlines.
    static func notesOnExchange(of record: RunRecord) -> [String] {
        guard let exchange = record.exchange, record.updates > 0 else { return [] }
        let servers = record.staleness.perServer?.count ?? 0
        return [
            exchange.note,
            servers > 16 && exchange.clock == "native"
                ? "each update locks \(servers) servers one after the other: fewer servers would be faster" : nil,
            exchange.faults.map(text), partition(of: record).map { String($0.dropLast()) },
            slowMachineWarning(of: record),
        ].compactMap(\.self)
    }

    /// The time of an iteration, and what was sent in it.
    static func iteration(_ exchange: RunRecord.Exchange, withCodecTime: Bool) -> String {
        var line = Quantity.seconds(exchange.secondsPerIteration)
        if let predicted = exchange.predictedSecondsPerIteration {
            line += " (predicted \(Quantity.seconds(predicted)))"
        }
        if exchange.messagesPerIteration > 0 {
            line += ", \(Quantity.bytes(Int(exchange.bytesPerIteration.rounded()))) in "
            line += "\(Quantity.plain(exchange.messagesPerIteration, digits: 4)) messages"
        }
        if withCodecTime, let seconds = exchange.codecSecondsPerIteration, exchange.codec != nil {
            line += ", codecs of one worker took \(Quantity.seconds(seconds))"
        }
        if let ratio = exchange.compressionRatio { line += "; compression ratio \(Quantity.number(ratio, digits: 3))" }
        if let drops = drops(exchange) { line += "; " + drops }
        return line
    }

    private static func text(_ losses: RunRecord.WorkerLosses, of workers: Int) -> String {
        let evaluatedNote = losses.workers < workers ? " (\(losses.workers) evaluated)" : ""
        return "loss of the workers' own models\(evaluatedNote): \(text(losses.min)) to \(text(losses.max)), "
            + "\(text(losses.mean)) on average"
    }

    /// The lines below a table of runs: notes on each algorithm, and what seconds mean.
    package static func notes(below records: [RunRecord]) -> String {
        SeedNotes.lines(on: records) { [$0.exchange?.note, $0.exchange.flatMap(drops), slowMachineWarning(of: $0)] }
            + noteOnRounds(among: records) + (records.first?.exchange.map { clock($0, among: records) + "\n" } ?? "")
    }

    /// The gradients that went into no update; nil if there were none.
    private static func drops(_ exchange: RunRecord.Exchange) -> String? {
        guard let dropped = exchange.droppedGradients, dropped > 0, let share = exchange.droppedShare else {
            return nil
        }
        return "\(Quantity.grouped(dropped)) gradients dropped (\(Quantity.percent(share)))"
    }

    /// A line for tables in which some algorithms count rounds of a server, and others count steps.
    private static func noteOnRounds(among records: [RunRecord]) -> String {
        let federated = records.filter { $0.updatesAreRounds == true }
        guard !federated.isEmpty, federated.count < records.count else { return "" }
        let names = Set(federated.map(\.settings.algorithmName)).sorted()
        return "\(names.joined(separator: ", ")): an update or iteration is a whole round\n"
    }

    /// The injected faults, and how the algorithm reacted to them.
    private static func text(_ faults: RunRecord.Faults) -> String {
        func share(_ count: Int) -> String {
            "\(Quantity.grouped(count)) (\(Quantity.percent(Double(count) / Double(max(1, faults.messages)))))"
        }
        var line =
            "faults \(faults.name): of \(Quantity.grouped(faults.messages)) messages, \(share(faults.lost)) were lost"
        if faults.missing > 0 { line += ", and \(share(faults.missing)) were never sent" }
        if faults.stoppedSteps > 0 {
            line += "; stopped workers skipped \(Quantity.grouped(faults.stoppedSteps)) steps"
        }
        line += "; " + faults.effect
        return line
    }

    /// A line on how the rows were divided among the workers; nil if the record has no `partition`.
    static func partition(of record: RunRecord) -> String? {
        // varsigma^2 measures how much the workers' gradients differ, and x_0 is the initial model.
        guard let partition = record.partition, let least = partition.rows.min(), let most = partition.rows.max()
        else { return nil }
        return "partition \(partition.name), \(Quantity.grouped(least))"
            + (least == most ? "" : " to \(Quantity.grouped(most))") + " rows per worker: varsigma^2 "
            + "\(Quantity.number(partition.varsigmaSquaredAtStart, digits: 3)) at x_0, "
            + "\(Quantity.number(partition.varsigmaSquaredAtKept, digits: 3)) at the model that was kept\n"
    }

    /// A table of each worker's column value and row count; empty unless the partition is `by:COLUMN`. With more than
    /// 200 workers, it shows only the 20 largest and the 5 smallest.
    package static func workerValues(of record: RunRecord) -> String {
        guard let partition = record.partition, let values = partition.values, values.count == partition.rows.count
        else { return "" }
        let rows = partition.rows
        var shown = Array(rows.indices)
        var footnote = ""
        if rows.count > 200 {
            shown.sort { rows[$0] != rows[$1] ? rows[$0] > rows[$1] : $0 < $1 }
            shown.removeSubrange(20..<rows.count - 5)
            footnote = "the 20 largest and 5 smallest of \(Quantity.grouped(rows.count)) workers; the record has all\n"
        }
        var table = TextTable([.number("worker"), .number("rows"), .text(partition.name.printable)])
        for worker in shown {
            table.append(["\(worker)", Quantity.grouped(rows[worker]), values[worker] ?? "(missing)"])
        }
        return "\n" + table.rendered() + footnote
    }

    /// Whether seconds are real or modelled, and the times that the modelled clock charges. The time of coding is that
    /// of all codecs among the `compared` runs.
    static func clock(_ exchange: RunRecord.Exchange, among compared: [RunRecord] = []) -> String {
        let stragglers = exchange.straggler.map { "; stragglers \($0.printable)" } ?? ""
        guard let latency = exchange.latencySeconds, let transfer = exchange.secondsPerMegabyte else {
            // The run had no modelled network.
            if exchange.clock == "mpi" { return "seconds are real time, over MPI" }
            return "seconds are real time on this machine" + stragglers
        }
        var line = "seconds are "
        line += exchange.clock == "wall" ? "real time with the delays of" : "modelled time on"
        let uniform = "latency \(Quantity.seconds(latency)), \(Quantity.seconds(transfer)) per megabyte"
        line += " a modelled network: " + (exchange.network.map { "the links in \($0.printable)" } ?? uniform)
        line += ", \(exchange.ports ?? "") ports"
        if let compute = exchange.computeSeconds {
            line += "; a minibatch takes \(Quantity.seconds(compute))"
            line += exchange.computeWasMeasured ? ", measured on this machine" : ""
        }
        return line + coding(exchange, among: compared) + stragglers
    }

    /// The line below runs on several modelled networks.
    package static func clock(ofSweep records: [RunRecord]) -> String {
        let coding = records.first?.exchange.map { self.coding($0, among: records) }
        return "seconds are those of a modelled network\(coding ?? "")\n"
    }

    /// The end of the line on the clock: the time of coding, and the size that messages are timed as.
    private static func coding(_ exchange: RunRecord.Exchange, among compared: [RunRecord]) -> String {
        var line = ""
        // A codec time is `none`, `measured`, or a number of seconds per megabyte.
        let comparedTimes = compared.filter { !$0.has(.omitsZeros) }.compactMap(\.exchange?.codecTime)
        let times = comparedTimes.isEmpty ? [exchange.codecTime].compactMap(\.self) : comparedTimes
        let seconds = times.compactMap { Double($0) }.sorted()
        let isFree = !times.isEmpty && times.allSatisfy { $0 == "none" }
        if isFree {
            line += "; coding takes no time"
        } else if times.contains("measured") {
            line += "; coding takes the time measured on this machine"
        } else if !seconds.isEmpty && exchange.pricedParameters == nil {
            let ends = [seconds[0], seconds[seconds.count - 1]].map { Quantity.seconds($0) }.distinct
            line += "; coding takes \(ends.joined(separator: " to ")) per megabyte of floats"
        }
        if let priced = exchange.pricedParameters {
            line += "; " + (isFree ? "messages" : "messages and coding")
            line += " take as long as for a model of "
            line += "\(Quantity.grouped(priced)) parameters"
        }
        return line
    }

    /// A warning that a run on the wall clock took over 5 percent longer than the model says; nil if it did not.
    private static func slowMachineWarning(of record: RunRecord) -> String? {
        guard let exchange = record.exchange, exchange.clock == "wall" else { return nil }
        // The prediction gets a wider tolerance, because it can leave out some of the run. It is still needed: the
        // modelled time misses the steps that an asynchronous worker loses while others continue.
        let limits: [(seconds: Double?, tolerance: Double)] = [
            (exchange.modelledSeconds, 1.05),
            (exchange.predictedSecondsPerIteration.map { $0 * Double(record.updates) }, 1.5),
        ]
        let seconds = exchange.secondsPerIteration * Double(record.updates)
        guard let modelled = limits.first(where: { seconds > $0.tolerance * ($0.seconds ?? .infinity) })?.seconds
        else { return nil }
        let excess = modelled > 0 ? " (\(Quantity.percent(seconds / modelled - 1)) longer)" : ""
        return "this machine is too slow for the modelled time with this many workers and messages: "
            + "\(Quantity.seconds(seconds)) instead of \(Quantity.seconds(modelled))\(excess); "
            + "\(Setting.clock) virtual is exact"
    }
}
