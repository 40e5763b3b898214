// Marks the codecs whose work another thread does.

/// A codec that waits while another thread encodes and decodes, such as one written in Python. The processor time of
/// the calling thread says nothing about its speed.
package protocol DelegatingCodec: Codec {
    /// The seconds that the other thread has worked for all instances so far, without calls and copies.
    var ownSeconds: Double { get }
}
