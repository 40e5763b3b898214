// Asks a host program for the metrics of a model. The coordinator's thread uses this code.

internal import Losses
internal import Platform

/// The evaluator of a host program's problem. It throws once the queue is cancelled, which ends the run without a
/// record.
final class HostedEvaluator: ProblemEvaluator {
    /// The gradient over all rows is requested in blocks of this many rows, and summed in double precision. If the host
    /// has its own limit on the rows per request, that limit applies instead.
    private static let blockRows = 1 << 14

    private let problem: HostedProblem
    private let asker = RequestQueue.Asker()

    init(_ problem: HostedProblem) { self.problem = problem }

    func evaluate(
        _ parameters: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
    ) throws(InputError) -> (train: Evaluation?, test: Evaluation?, penalty: Double) {
        if figures.contains(.gradient) { try fullGradient(at: parameters, into: &gradient) }
        let hasTest = figures.contains(.heldOut) && problem.facts.testRowCount != nil
        let train = figures.contains(.training) ? try ask(.trainingFigures, at: parameters) : nil
        let test = hasTest ? try ask(.testFigures, at: parameters) : nil
        return (train: train, test: test, penalty: 0)
    }

    private var cancellation: InputError { InputError(at: "the run", "was cancelled") }

    private func ask(_ kind: HostRequest.Kind, at parameters: Span<Float>) throws(InputError) -> Evaluation {
        let x = unsafe parameters.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) }
        let reply = problem.queue.ask(HostRequest(kind: kind, serial: problem.serial, x: x), as: asker)
        guard case .figures(var figures)? = reply else { throw cancellation }
        var evaluation = Evaluation(loss: figures.removeValue(forKey: "loss") ?? .nan)
        figures = figures.filter(\.value.isFinite)
        evaluation.accuracy = figures.removeValue(forKey: "accuracy")
        evaluation.auc = figures.removeValue(forKey: "auc")
        evaluation.r2 = figures.removeValue(forKey: "r2")
        evaluation.figures = figures.isEmpty ? nil : figures
        return evaluation
    }

    private func fullGradient(at parameters: Span<Float>, into sum: inout [Double]) throws(InputError) {
        let count = problem.rowCount
        let hasRowLimit = problem.facts.mostRows != .max
        let block = min(count, hasRowLimit ? problem.facts.mostRows : Self.blockRows)
        let source = try HostedGradients(problem, batchSize: block)
        var blockGradient = [Float](repeating: 0, count: sum.count)
        for i in sum.indices { sum[i] = 0 }
        for first in stride(from: 0, to: count, by: block) {
            let rows = Array(first..<min(count, first + block))
            var span = blockGradient.mutableSpan
            // A gradient also fails if it is not finite. It is then added like any other.
            let succeeded = source.gradient(at: parameters, chosen: rows.span, into: &span)
            if !succeeded && problem.queue.isCancelled { throw cancellation }
            for i in sum.indices { sum[i] += Double(rows.count) / Double(count) * Double(span[i]) }
        }
    }
}
