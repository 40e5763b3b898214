import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// In shared memory an update takes the lock of a window once. So no other update comes between a worker's update and
/// its next read, however the threads interleave.
@Suite struct OneHoldConcurrencyTests {
    /// Dense gradients, and sparse ones with one and with several floats for a feature.
    enum Rows: CaseIterable {
        case dense, sparse, sparseClasses

        func problem() throws -> any MinibatchProblem {
            switch self {
            case .dense: TargetProblem(rows: 600, width: 40)
            case .sparse: LinearProblem(objective: LinearObjective(l2: 0), train: try classificationRows(600))
            case .sparseClasses:
                try SoftmaxProblem(l2: 0, intercept: true, train: classificationRows(600).classified(as: nil))
            }
        }
    }

    /// The updates of each worker to each window, in order.
    private func updates(_ algorithm: String, _ rows: Rows) throws -> [[UpdateLogEntry]] {
        var options = TrainingOptions(try Algorithm(parsing: algorithm))
        options.stepSize = StepSize(0.01)
        options.epochs = 4
        options.evaluationsPerEpoch = 2
        options.keepsUpdateLog = true
        let log = try trainingRun(rows.problem(), workers: 3, options).run().updateLog
        #expect(log.count > 2)
        return Dictionary(grouping: log) { [$0.worker, $0.chunk] }.values.map { own in
            own.sorted { $0.minibatch < $1.minibatch }
        }
    }

    @Test(arguments: ["asgd", "asgd:servers=2", "asgd:atomic=no", "ssp:bound=100000", "dc-asgd"], Rows.allCases)
    func `a worker reads the version that its last update made`(algorithm: String, rows: Rows) throws {
        for own in try updates(algorithm, rows) {
            #expect(zip(own, own.dropFirst()).allSatisfy { $1.readVersion == $0.writeVersion + 1 })
        }
    }

    @Test func `a client of fedbuff downloads the model that its upload has left`() throws {
        for own in try updates("fedbuff:buffer=2,period=1", .dense) {
            #expect(zip(own, own.dropFirst()).allSatisfy { $1.readVersion == $0.writeVersion + UInt64($0.part) })
        }
    }

    @Test func `easgd reads and changes the centre at one version`() throws {
        #expect(try updates("easgd:period=1", .dense).joined().allSatisfy { $0.readVersion == $0.writeVersion })
    }

    @Test(arguments: [0, 1, 3], Rows.allCases) func `ssp reads only when its bound holds`(bound: Int, rows: Rows) throws
    {
        let all = try updates("ssp:bound=\(bound)", rows)
        // Workers that have ended are not waited for, so this leaves out the last rounds.
        let rounds = all.map(\.count).min()!
        for own in all {
            let holds = (bound + 1..<rounds).allSatisfy { made in
                all.allSatisfy { $0[made - bound - 1].writeVersion < own[made].readVersion }
            }
            #expect(holds)
        }
    }
}
