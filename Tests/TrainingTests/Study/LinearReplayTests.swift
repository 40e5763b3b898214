import DataRows
import Objectives
import Platform
import Testing

@testable import Training

@Suite struct LinearReplayTests {
    /// The 400 rows last for the shortest of these runs. The others need further epochs.
    @Test(
        arguments: [[[0, 1]], [[7, 1]], [[0, 5], [3, 2], [900, 1]]] as [[[UInt64]]], [(1, 150), (1, 1_000), (8, 130)])
    func `the short loop makes the steps of delayed-sgd`(delays: [[UInt64]], length: (batch: Int, steps: Int)) throws {
        let problem = LinearProblem(objective: LinearObjective(l2: 0), train: try classificationRows(400, features: 60))
        var options = TrainingOptions(.delayedSGD)
        options.attached.delays = delays
        options.batchSize = length.batch
        options.steps = length.steps
        options.order = .shuffled
        let firsts = [0.1, 0.03, 0.06]
        let expected = try firsts.map { first in
            options.stepSize = StepSize(first, annealing: .linear())
            return try trainingRun(problem, workers: 1, options).run().parameters
        }
        let run = RunPlan(problem: problem, workers: 1, options: options)
        let replay = try #require(LinearReplay(run))
        func models(_ firsts: [Double]) throws -> [[Float]?] {
            let sampler = try run.sampler(nil, worker: 0)
            let models = try replay.models(firstSteps: firsts, batch: length.batch, stop: StopRequest()) {
                sampler.nextRow()
            }
            return firsts.indices.map { models.model(inLane: $0) }
        }
        let all = try models(firsts + [.infinity])
        #expect(all[3] == nil)
        for (lane, expected) in expected.enumerated() {
            let found = try #require(all[lane])
            #expect(found.count == expected.count && zip(found, expected).allSatisfy { abs($0 - $1) < 1e-5 })
            #expect(found.contains { abs($0) > 0.01 })
            // A resumed study groups its step sizes in another way.
            #expect(try models([firsts[lane]]) == [found])
        }
    }

    @Test func `each epoch has each row once, and all orders are equally likely`() {
        var counts: [[Int]: Int] = [:]
        for seed in 0..<UInt64(300) {
            var order = QuickShuffle(count: 3, seed: seed)
            for _ in 0..<4 { counts[(0..<3).map { _ in order.next() }, default: 0] += 1 }
        }
        #expect(counts.count == 6 && counts.allSatisfy { $0.sorted() == [0, 1, 2] && abs($1 - 200) < 50 })
        var long = QuickShuffle(count: 700, seed: 1)
        for _ in 0..<2 { #expect((0..<700).map { _ in long.next() }.sorted() == Array(0..<700)) }
    }
}
