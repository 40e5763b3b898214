// Sends the chunks of a `SparseSum`. The thread of one rank uses this code.

internal import Compression
internal import Kernels
internal import Messaging

/// Lists of nonzeros, one for each chunk of the vector. Messages are copies, because a list may move in memory when it
/// grows. A message has the lists of two ranges of elements, `head` and `tail`, of which the second is often empty.
struct SparsePayload: ExactPayload {
    typealias Failure = FabricError

    let sum: SparseSum
    let communicator: Communicator

    var elements: Int { sum.elements }

    /// A list needs no encoding. This only adds the chunk to the statistics of the codec `nonzeros`, if that is used.
    func pack(_ chunk: Chunk) {
        guard case .nonzeros(let average) = sum.price else { return }
        average.count(
            floats: chunk.range.count, encodedBytes: chargedBytes(chunk.range.count, nonzeros: nonzeros(chunk.range)))
    }

    func send(_ head: Range<Int>, and tail: Range<Int>, to peer: Int) throws(FabricError) {
        let headChunks = sum.chunks(of: head)
        let tailChunks = sum.chunks(of: tail)
        func forEachList(_ body: (UnsafeRawBufferPointer) -> Void) {
            for index in headChunks { unsafe body(sum.chunks[index].entries.bytes) }
            for index in tailChunks { unsafe body(sum.chunks[index].entries.bytes) }
        }
        var byteCount = 0
        unsafe forEachList { byteCount += $0.count }
        let charged = chargedBytes(head.count + tail.count, nonzeros: nonzeros(head) + nonzeros(tail))
        try unsafe communicator.send(byteCount: byteCount, pricedAs: charged, to: peer) { message in
            var rest = unsafe message
            unsafe forEachList { list in
                unsafe rest.copyMemory(from: list)
                unsafe rest = UnsafeMutableRawBufferPointer(rebasing: rest[list.count...])
            }
        }
    }

    func receive(_ head: Range<Int>, and tail: Range<Int>, from peer: Int, adding: Bool) throws(FabricError) {
        try unsafe communicator.receive(from: peer) { message in
            let entries = unsafe SparseEntries(message, width: sum.chunks[0].width)
            unsafe communicator.countReceived(
                message.count, as: chargedBytes(head.count + tail.count, nonzeros: entries.nonzeroCount))
            let tailEntries = unsafe sum.take(entries, into: sum.chunks(of: head), adding: adding)
            unsafe sum.take(tailEntries, into: sum.chunks(of: tail), adding: adding)
        }
    }

    private func nonzeros(_ elements: Range<Int>) -> Int {
        sum.chunks(of: elements).reduce(0) { unsafe $0 + sum.chunks[$1].entries.nonzeroCount }
    }

    /// The size that a modelled clock charges for a message that covers this many elements.
    private func chargedBytes(_ elements: Int, nonzeros: @autoclosure () -> Int) -> Int {
        switch sum.price {
        case .dense: 4 * elements
        case .nonzeros: NonzerosCodec.encodedBytes(count: elements, nonzeros: nonzeros())
        case .list: bytesAsListIfShorter(elements, nonzeros: nonzeros())
        }
    }
}
