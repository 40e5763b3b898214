import Datasets
import Foundation
import Platform
import Testing

@Suite struct RowPermutationTests {
    private static let sizes = [1, 2, 3, 5, 64, 65, 1_000, 4_097, 65_539]

    @Test(arguments: sizes) func `a permutation has every row once, and knows the place of each`(count: Int) {
        for seed in 0..<UInt64(4) {
            let order = RowPermutation(count: count, seed: seed)
            let rows = (0..<count).map { order[$0] }
            #expect(rows.sorted() == Array(0..<count))
            #expect(rows.map(order.place(ofRow:)) == Array(0..<count))
        }
    }

    @Test(arguments: [5, 33, 70]) func `every row is as likely in every place`(count: Int) {
        let draws = 20 * count
        var counts = [Int](repeating: 0, count: count * count)
        for seed in 0..<UInt64(draws) {
            let order = RowPermutation(count: count, seed: seed)
            for place in 0..<count { counts[place * count + order[place]] += 1 }
        }
        let expected = Double(draws) / Double(count)
        let chiSquare = counts.reduce(0) { $0 + pow(Double($1) - expected, 2) / expected }
        let freedom = pow(Double(count - 1), 2)
        #expect(abs(chiSquare - freedom) < 5 * sqrt(2 * freedom))
    }

    @Test func `with many rows, four neighbours stay together, and a block has rows from 16 places`() {
        let order = RowPermutation(count: 70_002, seed: 3)
        for place in stride(from: 0, to: 70_000, by: 4) {
            #expect((1..<4).allSatisfy { order[place + $0] == order[place] + $0 } && order[place].isMultiple(of: 4))
        }
        #expect(order[70_000] == 70_000 && order[70_001] == 70_001)
        let places = Set((0..<64).map { order[6_400 + $0] / 64 })
        #expect(places.count > 12)
    }

    @Test(arguments: 0..<3) func `reshuffling keeps the rows of a worker, and parts their neighbours`(rank: Int) throws
    {
        let schedule = try RowSchedule(.shuffleOnce, rowCount: 70_002, rank: rank, workers: 3, seed: 3)
        schedule.reshufflesRows = true
        let orders = (0..<2).map { epoch in
            schedule.prepare(epoch: epoch)
            return (0..<schedule.blockCount).map { Int(schedule.starts[$0]) }
        }
        #expect(orders[0] != orders[1])
        for rows in orders {
            #expect(rows.sorted() == schedule.ownRows.sorted())
            #expect(zip(rows, rows.dropFirst()).count { $0 + 1 == $1 } < 10)
        }
    }

    @Test func `neighbours of the file lie anywhere afterwards`() {
        // The distance of two random places out of n is n/3 on average, with a standard deviation of n/sqrt(18).
        let count = 20_000
        let order = RowPermutation(count: count, seed: 7)
        for step in [1, 2, 64, 1_024, 8_192] {
            let pairs = count - step
            let distances = (0..<pairs).map { abs(order.place(ofRow: $0) - order.place(ofRow: $0 + step)) }
            let mean = Double(distances.reduce(0, +)) / Double(pairs) / Double(count)
            // Pairs overlap, which at most doubles the variance.
            #expect(abs(mean - 1 / 3) < 5 * sqrt(2.0 / 18 / Double(pairs)), "rows \(step) apart")
        }
    }

    private func team(_ workers: Int) throws -> WorkerTeam {
        try WorkerTeam(placement: Placement(.none, workers: workers, on: .ofThisMachine()))
    }

    /// Rows with 0 to 4 features, whose values identify the row.
    private func sparse(_ count: Int) throws -> SparseDataset {
        let rows = (0..<count).map { row -> (label: Float, features: [(UInt32, Float)]) in
            let features = (0..<UInt32(row % 5)).map { feature in (feature, Float(row) + Float(feature) / 8) }
            return (Float(row), features)
        }
        return try SparseDataset(featureCount: 5, rows: rows)
    }

    @Test(arguments: [0, 1, 2, 333, 65_539], [1, 3])
    func `shuffled rows are the same rows in the order of the permutation`(count: Int, workers: Int) throws {
        let (data, team) = (try sparse(count), try team(workers))
        let shuffled = try data.shuffled(seed: 9, team: team)
        let order = RowPermutation(count: count, seed: 9)
        for place in 0..<count {
            let row = order[place]
            #expect(shuffled.label(ofRow: place) == Float(row))
            let (found, expected) = (shuffled.features(ofRow: place), data.features(ofRow: row))
            #expect(found.map(\.index) == expected.map(\.index) && found.map(\.value) == expected.map(\.value))
        }
        #expect(shuffled.featureCount == data.featureCount && shuffled.nonzeroCount == data.nonzeroCount)
    }

    @Test func `the order depends on the seed alone, not on the order before`() throws {
        let (data, team) = (try sparse(500), try team(2))
        func labels(_ data: SparseDataset) -> [Float] { (0..<data.rowCount).map(data.label(ofRow:)) }
        let once = try data.shuffled(seed: 3, team: team)
        #expect(try labels(data.shuffled(seed: 4, team: team).shuffled(seed: 3, team: team)) == labels(once))
        #expect(try once.shuffled(seed: 3, team: team) === once)
        #expect(try labels(data.shuffled(seed: 4, team: team)) != labels(once))
    }

    @Test func `classes and exact labels move with their rows`() throws {
        let rows = (0..<200).map { row in (label: Float(row % 3), features: [(UInt32(0), Float(row))]) }
        let data = try SparseDataset(rows: rows).classified()
        let shuffled = try data.shuffled(seed: 2, team: team(2))
        #expect(shuffled.classLabels == data.classLabels)
        for place in 0..<200 {
            let row = Int(shuffled.features(ofRow: place)[0].value)
            #expect(shuffled.exactLabel(ofRow: place) == data.exactLabel(ofRow: row))
        }
    }

    @Test func `ratings move as a whole`() throws {
        let ratings = (0..<300).map { (k: UInt32) in Rating(user: k % 7, item: k % 11, value: Float(k)) }
        let data = try RatingsDataset(userCount: 7, itemCount: 11, ratings)
        let shuffled = try data.shuffled(seed: 4, team: team(2)).shuffled(seed: 5, team: team(1))
        let order = RowPermutation(count: 300, seed: 5)
        for place in 0..<300 {
            let (found, expected) = (shuffled[place], ratings[order[place]])
            #expect(found.value == expected.value && found.user == expected.user && found.item == expected.item)
        }
    }

    @Test(arguments: [1, 3], [1, 64, 65, 1_000])
    func `rows that stay where they are are visited as those that were moved`(workers: Int, rowCount: Int) throws {
        let order = RowPermutation(count: rowCount, seed: 6)
        for rank in 0..<workers {
            let (stay, moved) = (
                try RowSchedule(.shuffleOnce, rowCount: rowCount, rank: rank, workers: workers, seed: 6),
                try RowSchedule(.blocks, rowCount: rowCount, rank: rank, workers: workers, seed: 6)
            )
            for epoch in 0..<3 {
                stay.prepare(epoch: epoch)
                moved.prepare(epoch: epoch)
                let places = (0..<moved.blockCount).flatMap { block in
                    let start = unsafe Int(moved.starts[block])
                    return Array(start..<min(start + moved.blockLength, rowCount))
                }
                #expect((0..<stay.blockCount).map { unsafe Int(stay.starts[$0]) } == places.map { order[$0] })
                let before = moved.rowCount(inBlocks: 0..<moved.beginning.block)
                #expect(stay.beginning == (before + moved.beginning.row, 0))
            }
        }
    }
}
