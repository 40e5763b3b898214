import Measurement
import Testing

@testable import Reporting

/// Each column of each CSV file, and each axis of each figure, has its own quantity of `knownRun`.
@Suite struct KnownFilesTests {
    private func lastRow(_ rows: [some Encodable]) throws -> [String] {
        let lines = try CSVText.text(of: rows).split(separator: "\n").map {
            $0.split(separator: ",", omittingEmptySubsequences: false)
        }
        return zip(lines[0], lines[lines.count - 1]).map { "\($0)=\($1)" }
    }

    @Test func `the rows of evaluations and of staleness`() throws {
        let runs = [try knownRun()]
        #expect(
            try lastRow(PointRow.all(of: runs)) == [
                "accuracy=0.73", "algorithm=\"asgd\"", "auc=0.83", "bytesSent=40", "consensusDistance=0.003",
                "epoch=4.5",
                "gradientNormSquared=1.25", "loss=0.45", "objective=0.155", "r2=0.23", "seconds=7.25", "seed=77",
                "trainLoss=0.15", "updates=2250", "workers=2",
            ])
        #expect(
            try lastRow(StalenessRow.all(of: runs)) == [
                "algorithm=\"asgd\"", "concurrencyStandardErrorUpdates=0.12", "concurrencyUpdates=3.41", "count=1000",
                "counts=\"staleness\"", "interruptionStandardErrorUpdates=0.35", "interruptionUpdates=1.21", "max=55",
                "mean=4.62", "p50=3", "p90=8", "p99=21", "rank=", "seed=77", "standardErrorUpdates=0.37",
                "unit=\"updates\"", "workers=2",
            ])
    }

    @Test func `the file of staleness`() throws {
        #expect(
            StalenessFile.csv(try knownRun().staleness).split(separator: "\n") == [
                "table,index,value,count", "all,,3,800", "all,,8,150", "all,,21,45", "all,,55,5", "worker,0,2,600",
                "worker,1,4,400", "server,5,6,990", "readSpan,,1,70", "delayedBy,0,0,30", "delayedBy,0,1,960",
                "delayedBy,1,0,1300", "delayedBy,1,1,20", "overTime,1100,1.9,450", "overTime,2250,6.8,550",
                "lockWait,0.001,1.1,20", "lockWait,0.004,2.6,40", "lockWait,0.016,7.2,35", "lockWait,0.064,15.2,5",
            ])
    }

    @Test func `the points of the figures`() throws {
        let figures = try figures([knownRun()])
        let expected: [(name: String, index: Int, point: Figure.Point)] = [
            ("loss-epochs", 2, .init(3, 0.32)), ("loss-virtual-seconds", 2, .init(4.75, 0.32)),
            ("loss-bytes", 2, .init(30e-6, 0.32)), ("consensus", 2, .init(3, 0.005)),
            ("predictions", 0, .init(0.0029, 0.0033)), ("staleness", 2, .init(8, 0.95)),
            ("staleness-tail", 2, .init(8, 0.05)), ("staleness-per-server", 1, .init(6, 1)),
            ("staleness-over-time", 1, .init(2_250, 6.8)), ("staleness-workers", 0, .init(2, 4.62, error: 0.37)),
        ]
        for (name, index, point) in expected {
            #expect(try figures.figure(named: name, at: "--figure").curves[0].points[index] == point, "\(name)")
        }
        #expect(figures.stalenessByWorkers.csv.hasSuffix("asgd sign,2,77,4.62,1000,0.37\n"))
        guard case .matrix(let delays) = figures.delays[0].content else { throw CancellationError() }
        #expect(delays == [[0.1, 3.2], [6.5, 0.1]])
    }
}
