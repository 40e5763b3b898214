// Averages lists of nonzeros through a codec, without a pass over all elements. The thread of one rank uses an instance.

internal import Compression
package import Kernels
package import Messaging

/// A `CompressedAverage` for vectors that are lists. It sends the same messages, and so takes the same modelled time.
/// The codec must be a `ListCodec`.
@safe package final class ListAverage {
    fileprivate let average: CompressedAverage
    private let sorter: SparseSorter
    /// This rank's vector, sorted and with the width 1.
    private let own = SparseVector(width: 1)
    /// The sorted entries of a vector whose entries are wider.
    private let wide: SparseVector
    /// The decoded terms of the chunk that is packed next, and their sorted sum.
    private let terms = SparseVector(width: 1)
    private let sum = SparseVector(width: 1)
    /// Whether `terms` replace this rank's own part of that chunk. Otherwise they are added to it.
    private var termsReplaceOwn = false
    private let result = SparseVector(width: 1)

    /// Averages lists whose entries have this `width`.
    package init(_ average: CompressedAverage, width: Int) {
        self.average = average
        sorter = SparseSorter(elements: average.elements)
        wide = SparseVector(width: width)
        average.coding.readsLists = true
    }

    /// Like `CompressedAverage.average`. The result may have an index several times, and is valid until the next call.
    package func average(_ list: SparseVector, step: UInt64, stepSize: Double, over communicator: Communicator) throws
        -> SparseVector
    {
        communicator.unpriced { sort(list) }
        result.removeAll()
        average.sites.begin(Iteration(step: step, stepSize: stepSize))
        let payload = ListPayload(lists: self, step: step, communicator: communicator)
        try average.exchange(over: communicator) {
            switch average.scheme {
            case .multiServer, .parameterServer: try average.exchangeWithServers(payload)
            case .ring: try payload.runRingSteps(0..<2 * (average.workers - 1))
            case .gathered: try gather(step: step, over: communicator)
            case .sums, .halves, .betweenGroups: preconditionFailure("this exchange sums dense vectors")
            }
        }
        return result
    }

    private func sort(_ list: SparseVector) {
        if list.width == 1 { return unsafe sorter.sort(list.entries, into: own) }
        unsafe sorter.sort(list.entries, into: wide)
        own.removeAll()
        unsafe own.append(splitting: wide.entries)
    }

    /// See `CompressedAverage.gather`.
    private func gather(step: UInt64, over communicator: Communicator) throws {
        let whole = Chunk(range: 0..<average.elements, site: 0)
        let workers = average.workers
        try average.code(average.elements, communicator) { () throws(CodecError) in
            try encode(whole, step: step, into: average.rank)
        }
        try average.gatherMessages(over: communicator)
        try average.code(workers * average.elements, communicator) { () throws(CodecError) in
            for worker in 0..<workers { try unsafe decode(average.messages[worker], of: whole, as: .result) }
        }
    }

    /// Encodes a chunk, with the terms that have arrived for it, into a message slot.
    fileprivate func encode(_ chunk: Chunk, step: UInt64, into slot: Int) throws(CodecError) {
        let all = unsafe own.entries
        let start = unsafe all.countLeading(in: 0..<chunk.range.lowerBound)
        var entries = unsafe all[start..<all.countLeading(in: 0..<chunk.range.upperBound)]
        if termsReplaceOwn || terms.count > 0 {
            if !termsReplaceOwn { unsafe terms.append(entries) }
            unsafe sorter.sort(terms.entries, into: sum)
            unsafe entries = sum.entries
            terms.removeAll()
            termsReplaceOwn = false
        }
        let length = try unsafe average.sites.encode(
            entries, in: chunk.range, at: chunk.site, step: step, into: average.messages.space(slot))
        average.keep(length, in: slot, encodedFrom: chunk.range.count)
    }

    fileprivate func decode(_ message: UnsafeRawBufferPointer, of chunk: Chunk, as arrival: Arrival) throws(CodecError)
    {
        if arrival == .firstTerm { termsReplaceOwn = true }
        // A server divides each vector by N as it arrives. The other collectives divide the result.
        let isDivided = arrival.isTerm == average.collective.hasServers
        try unsafe average.sites.codec(of: chunk.site, count: chunk.range.count).lists!.decode(
            RawSpan(_unsafeBytes: message), from: chunk.range.lowerBound, scale: isDivided ? average.share : 1,
            appendingTo: arrival.isTerm ? terms : result)
    }
}

private struct ListPayload: EncodedPayload {
    typealias Failure = any Error

    let lists: ListAverage
    let step: UInt64
    let communicator: Communicator

    var average: CompressedAverage { lists.average }
    var elements: Int { average.elements }

    func encode(_ chunk: Chunk) throws(CodecError) { try lists.encode(chunk, step: step, into: chunk.site) }

    func decode(_ message: UnsafeRawBufferPointer, by codec: SiteCodec, into chunk: Chunk, as arrival: Arrival)
        throws(CodecError)
    {
        try unsafe lists.decode(message, of: chunk, as: arrival)
    }
}
