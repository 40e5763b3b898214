import Foundation
import Measurement
import Testing

/// The names of the stored properties of `value` that are nil.
func propertiesWithoutValue(_ value: Any) -> [String] {
    Mirror(reflecting: value).children.compactMap { child in
        let mirror = Mirror(reflecting: child.value)
        return mirror.displayStyle == .optional && mirror.children.isEmpty ? child.label : nil
    }
}

/// The parts of a run's record.
@Suite struct RunRecordTests {
    @Test func `an evaluation keeps all its figures in JSON`() throws {
        var point = TrainingPoint(
            epoch: 1.5, updates: 3, seconds: 0.25, loss: 0.5, accuracy: 0.75, auc: 0.875, r2: 0.125, trainLoss: 0.375,
            objective: 0.625, gradientNormSquared: 2, consensusDistance: 4)
        point.bytesSent = 1_000
        point.rmse = 8
        point.prefersAUC = true
        point.figures = ["perplexity": 16]
        (point.sampledRows, point.pricedBytesSent) = (32, 64)
        #expect(propertiesWithoutValue(point) == [])
        let json = try JSONEncoder().encode(point)
        #expect(try JSONDecoder().decode(TrainingPoint.self, from: json) == point)
    }

    @Test func `figures of an algorithm stand next to the record's own in JSON, without their texts`() throws {
        var faults = RunRecord.Faults(
            name: "loss:0.1", messages: 9, lost: 1, missing: 0, stoppedSteps: 0, effect: "none")
        faults.figures["weights"] = [1, 2]
        let json = try JSONEncoder().encode(faults)
        let object = try #require(try JSONSerialization.jsonObject(with: json) as? [String: Any])
        #expect(Set(object.keys) == ["name", "messages", "lost", "missing", "stoppedSteps", "effect", "weights"])
        #expect(object["weights"] as? [Int] == [1, 2])
        let read = try JSONDecoder().decode(RunRecord.Faults.self, from: json)
        #expect(read == faults && read.figures["weights"] == [1, 2])
    }

    @Test func `the losses of the workers' models have the standard deviation of all of them`() {
        // The squared distances from 5 add up to 32, for 8 workers.
        let losses = RunRecord.WorkerLosses([2, 4, 4, 4, 5, 5, 7, 9])
        #expect(losses.workers == 8 && losses.mean == 5 && losses.standardDeviation == 2)
        #expect(losses.min == 2 && losses.max == 9)
    }
}
