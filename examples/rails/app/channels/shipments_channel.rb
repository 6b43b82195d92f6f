class ShipmentsChannel < ActionCable::Channel::Base
  def subscribed
    stream_from "shipments"
  end
end
