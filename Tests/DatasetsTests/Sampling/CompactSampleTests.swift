import DataRows
import Datasets
import Platform
import Testing

@Suite struct CompactSampleTests {
    /// Row r has the label r, one of 3 frequent features, and one of `ids` features that are far apart.
    private func rows(_ count: Int, ids: Int) throws -> SparseDataset {
        try SparseDataset(
            rows: (0..<count).map { (row: Int) -> (Float, [(UInt32, Float)]) in
                let id: Int = 3 + row % ids * 4_001
                return (Float(row), [(UInt32(row % 3), Float(row + 1)), (UInt32(id), 1)])
            })
    }

    @Test func `the features of a sample keep their order and lose their gaps`() throws {
        let data = try rows(600, ids: 300)
        let sample = try #require(try SparseSample(of: data, share: 0.3, isShuffled: true))
        var pairs = Set<SIMD2<UInt32>>()
        for part in [sample.train, sample.held] {
            for row in 0..<part.rowCount {
                let (new, old) = (part.features(ofRow: row), data.features(ofRow: Int(part.label(ofRow: row))))
                #expect(new.map(\.value) == old.map(\.value))
                pairs.formUnion(zip(old, new).map { SIMD2($0.index, $1.index) })
            }
        }
        #expect(pairs.sorted { $0.x < $1.x }.map { Int($0.y) } == Array(0..<sample.train.featureCount))
        let order = (0..<sample.train.rowCount).map(sample.train.label)
        #expect(order != order.sorted() && Set(order).count == order.count)
    }

    @Test func `a sample counts the training rows of its held-out features`() throws {
        let sample = try #require(try SparseSample(of: rows(900, ids: 100), share: 1, isShuffled: false))
        func features(_ data: SparseDataset) -> [UInt32] { (0..<data.rowCount).flatMap(data.features).map(\.index) }
        let counts = Dictionary(features(sample.train).map { ($0, 1) }, uniquingKeysWith: +)
        var expected = [Int](repeating: 0, count: 11)
        for feature in features(sample.held) { expected[min(10, counts[feature] ?? 0)] += 1 }
        #expect(sample.nonzerosByRows == expected)
        #expect((1.5...3.5).contains(sample.neededGrowth))
    }

    @Test(arguments: [(10, 1), (900, Double.infinity)])
    func `frequent features need no growth, and new ones need all`(ids: Int, growth: Double) throws {
        #expect(try SparseSample(of: rows(900, ids: ids), share: 1, isShuffled: false)?.neededGrowth == growth)
    }

    @Test(arguments: [false, true])
    func `a sample has all ratings of some users, or of some items if these are more`(isSwapped: Bool) throws {
        let data = try RatingsDataset(
            (0..<2_000).map {
                let (many, few) = ("\($0 / 10)", "\($0 % 10)")
                return isSwapped ? (few, many, Float($0)) : (many, few, Float($0))
            })
        let sample = try #require(try RatingsSample(of: data, share: 0.25, isShuffled: true))
        let ratings = [sample.train, sample.held].flatMap { part in (0..<part.rowCount).map { part[$0] } }
        let groups = Dictionary(grouping: ratings) { Int(isSwapped ? $0.item : $0.user) }
        #expect(groups.keys.sorted() == Array(0..<max(sample.userCount, sample.itemCount)))
        #expect(
            groups.values.allSatisfy {
                $0.map { Int($0.value) / 10 } == Array(repeating: Int($0[0].value) / 10, count: 10)
            })
        #expect((30...70).contains(groups.count) && (0.75...0.95).contains(sample.relativeDensity))
    }
}
