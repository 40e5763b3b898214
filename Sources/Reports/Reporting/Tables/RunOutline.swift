// Formats the labelled lines with which `train` ends.

import Measurement
import Platform

/// The result of one run and the choices behind it, in a few labelled lines. `--details` prints everything else.
struct RunOutline {
    let record: RunRecord

    /// The column at which the text after a label begins.
    private static let indent = 11

    /// The lines, with at most 80 characters each. A line that does not apply to the run is left out.
    var text: String {
        let warnings = TrainingTables.warnings(on: record).map { $0.wrapped() + "\n" }
        let lines: [(label: String, text: String?)] = [
            ("result", result),
            ("training", TrainingTables.end(of: record)),
            ("algorithm", algorithm),
            ("step size", stepSize),
            ("workers", workers),
            ("layout", explanations(of: .layout).first),
            ("exchange", exchange),
            ("iteration", iteration),
            ("clock", clock),
            ("staleness", staleness),
        ]
        return (warnings + (lines + notes.map { ("note", $0) }).map(Self.format)).joined()
    }

    private static func format(label: String, text: String?) -> String {
        guard let text else { return "" }
        let wrapped = text.wrapped(to: Terminal.shortWidth - indent).split(separator: "\n")
        let parts = wrapped.map { $0.drop { $0 == " " } }
        return label.padded(to: indent) + parts.joined(separator: "\n" + "".padded(to: indent)) + "\n"
    }

    /// The quality of the model that was kept.
    private var result: String {
        let kept = record.kept
        let quality = QualityFields(record.points[0], hasTest: record.test != nil)
        let fields = [quality.loss] + quality.scores
        let values = fields.map { "\($0.column.header) \($0.cell(kept))" }.joined(separator: ", ")
        var line = record.test == nil ? "\(values) on the training rows" : values
        if record.keptPoint < record.points.count - 1 {
            line += "; kept the model of epoch \(Quantity.number(kept.epoch, digits: 3))"
        }
        return line
    }

    private var algorithm: String {
        let settings = record.settings
        let hasBatches = !record.has(.usesAllRows)
        let batch: [String] = hasBatches ? ["batch size \(settings.batchSize)"] : []
        let stepRule = record.exchange.map(TrainingTables.stepRule) ?? stepRuleInSharedMemory
        let parts: [String] = [settings.algorithm] + lock + batch + optimizer + stepRule + ["seed \(settings.seed)"]
        return parts.joined(separator: ", ")
            + (record.modelIn.map { "; started from the model \($0.printable)" } ?? "")
    }

    /// The lock that ran, unless the algorithm's name implies it. A name without `lock=` implies the default, `fifo`.
    private var lock: [String] {
        let name = record.settings.algorithm
        guard let lock = record.settings.algorithmSettings?["lock"] else { return [] }
        let isImplied = name.contains("lock=") ? name.contains("lock=\(lock)") : lock == "fifo"
        return isImplied ? [] : ["with the lock \(lock)"]
    }

    /// The optimizer and its warm-up, unless the run takes plain steps.
    private var optimizer: [String] {
        [
            record.optimizer.flatMap { $0 == record.settings.algorithmName ? nil : "optimizer \($0)" },
            record.denseShare.map { "dense share \(Quantity.number($0, digits: 3))" },
            record.warmUpSteps.map { "warm-up \(Quantity.plural($0, "step"))" },
        ].compactMap(\.self)
    }

    /// The momentum, the clipping and the optimizer's state of a run in shared memory.
    private var stepRuleInSharedMemory: [String] {
        [
            record.momentum.map { "\(record.isNesterov ? "Nesterov " : "")momentum \(Quantity.plain($0))" },
            record.optimizerState.map { "\($0) state" },
            record.clipNorm.map { "gradients clipped to \(Quantity.plain($0))" },
        ].compactMap(\.self)
    }

    private func isGiven(_ option: Setting) -> Bool { record.settings.options?[option.name] != nil }

    private var stepSize: String {
        let search = isGiven(.lineSearch) ? ["a line search can halve it"] : []
        let theorem = record.theory.map { ["from theorem \($0.theorem)"] } ?? []
        return ([record.settings.stepSize] + theorem + search + explanations(of: .stepSize)).joined(separator: "; ")
    }

    private var workers: String {
        (["\(record.settings.workers)"] + explanations(of: .workers)).joined(separator: "; ")
    }

    /// Whether the workers sent messages, or a modelled clock timed them.
    private func isNetworked(_ metrics: RunRecord.Exchange) -> Bool {
        metrics.messagesPerIteration > 0 || metrics.clock != "native"
    }

    private var exchange: String? {
        guard let metrics = record.exchange, isNetworked(metrics) || metrics.codec != nil else { return nil }
        let parts = [metrics.collective, TrainingTables.codec(metrics)].compactMap(\.self)
        return parts.isEmpty ? nil : parts.joined(separator: ", ")
    }

    private var iteration: String? {
        guard let metrics = record.exchange else { return nil }
        if record.updates == 0 { return "no iteration was completed" }
        guard isNetworked(metrics) || metrics.droppedGradients != nil else { return nil }
        return TrainingTables.iteration(metrics, withCodecTime: false)
    }

    /// The line on the clock; nil for plain real time, which needs no explanation.
    private var clock: String? {
        guard let metrics = record.exchange, metrics.clock != "native" || metrics.straggler != nil else { return nil }
        return TrainingTables.clock(metrics)
    }

    /// The line on staleness; nil if the run has a table of tau, or has no staleness by design.
    private var staleness: String? {
        let summary = record.staleness
        guard summary.method == .exact || summary.method == .sampled, record.updates > 0 else { return nil }
        if summary.all.count == 0 { return "the run ended before an update was sampled" }
        guard summary.counts == .mergeDelay else { return record.remarkOnCountOfGossip }
        return "on average, a worker's copy lacked \(Quantity.grouped(UInt64(summary.all.mean.rounded()))) updates of "
            + "the others (merge delay); \(Setting.algorithm) hogwild:layout=shared measures tau"
    }

    /// Further notes that a reader needs to understand this run.
    private var notes: [String] {
        let algorithmNotes = record.allFigures.filter { $0.summary == nil }.compactMap(\.text).map(TrainingTables.text)
        // Only the training loss is estimated from a sample.
        let showsTrainLoss = record.test == nil || isGiven(.trainLoss)
        let sample = record.sampledRows.flatMap { rows in
            showsTrainLoss
                ? "\(QualityFields.sampleMark) marks an estimate from \(Quantity.grouped(rows)) of "
                    + "\(Quantity.grouped(record.train.rows)) rows" : nil
        }
        let cost = record.staleness.measurementCost.map(TrainingTables.text)
        return algorithmNotes + TrainingTables.notesOnExchange(of: record) + [cost, sample].compactMap(\.self)
    }

    /// The algorithm's own words on how it chose the step size, the workers or the layout.
    private func explanations(of choice: AlgorithmFigure.Summary.Choice) -> [String] {
        record.allFigures.compactMap(\.summary).filter { $0.choice == choice }.compactMap {
            $0.text.map(TrainingTables.text)
        }
    }
}
