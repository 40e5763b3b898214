// Former names of public symbols. Programs written against earlier versions use them.

public import Compression
public import Messaging
public import SwitchModel

@_documentation(visibility: internal)
@available(*, deprecated, renamed: "CompressedCollective") public typealias CompressedLayout = CompressedCollective

extension CompressedAverage {
    @available(*, deprecated, renamed: "draw(seed:rank:site:step:)")
    public static func draw(seed: UInt64, rank: Int, workers: Int, site: Int, step: UInt64) -> CodecDraw {
        draw(seed: seed, rank: rank, site: site, step: step)
    }

    @available(*, deprecated, renamed: "collective") public var layout: CompressedCollective { collective }

    @available(*, deprecated, renamed: "predictedSeconds(over:isPush:)")
    public func predictedPushSeconds(over cost: NetworkCost) -> Double { predictedSeconds(over: cost, isPush: true) }
}

extension Communicator {
    @available(*, deprecated, renamed: "ringAllReduce(_:rings:)")
    public func ringAllReduce(_ vector: FloatVector, pieces: Int) throws {
        try unsafe ringAllReduce(vector, rings: pieces)
    }
}
