// Sums dense vectors at the modelled price of their nonzeros. The thread of one rank uses this code.

internal import Compression
package import Messaging

/// The size of a message for this many elements: that of the codec `nonzeros`, unless plain floats are shorter.
func bytesAsListIfShorter(_ elements: Int, nonzeros: Int) -> Int {
    min(4 * elements, NonzerosCodec.encodedBytes(count: elements, nonzeros: nonzeros))
}

extension SumCollective {
    /// Like `sum`, but a modelled clock charges what it does for a `SparseSum` of the same vectors with the price `list`.
    package func sumPricedAsLists(_ vector: FloatVector, over communicator: Communicator) throws {
        try unsafe run(ListPricedPayload(vector: vector, communicator: communicator))
    }
}

/// Plain floats, whose messages are copies.
@safe private struct ListPricedPayload: ExactPayload {
    typealias Failure = FabricError

    let vector: FloatVector
    let communicator: Communicator

    var elements: Int { unsafe vector.count }

    private func floats(_ range: Range<Int>) -> FloatVector { unsafe FloatVector(rebasing: vector[range]) }

    func send(_ head: Range<Int>, and tail: Range<Int>, to peer: Int) throws(FabricError) {
        let count = head.count + tail.count
        var nonzeros = 0
        communicator.unpriced {
            nonzeros =
                unsafe NonzerosCodec.nonzeros(in: .init(floats(head))) + NonzerosCodec.nonzeros(in: .init(floats(tail)))
        }
        let price = bytesAsListIfShorter(count, nonzeros: nonzeros)
        try unsafe communicator.send(byteCount: 4 * count, pricedAs: price, to: peer) {
            unsafe vector.copy(head, and: tail, to: $0)
        }
    }

    func receive(_ head: Range<Int>, and tail: Range<Int>, from peer: Int, adding: Bool) throws(FabricError) {
        try unsafe communicator.receive(from: peer) { message in
            let nonzeros = unsafe NonzerosCodec.nonzeros(in: message.assumingMemoryBound(to: Float.self))
            communicator.countReceived(message.count, as: bytesAsListIfShorter(message.count / 4, nonzeros: nonzeros))
            unsafe vector.take(head, and: tail, from: message, adding: adding)
        }
    }
}
